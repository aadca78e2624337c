package status

import "apiproxy.internal/shared/config"

// RaiseCommand is the command that adopts a limit that a provider states for a window of a plan.
func RaiseCommand(plan string, w config.Window, limit config.Units) string {
	field := " plans." + plan + ".windows." + w.Of
	command := "apiproxy config set" + field + ".limit=" + limit.String()
	// A window of one unit has to be a bucket. A larger bucket would allow bursts beyond the stated limit.
	if w.Kind == config.Bucket && w.Configured() == config.Unit {
		command += field + ".shape=" + config.ShapeRolling
	}
	return command
}
