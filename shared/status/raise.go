package status

import "apiproxy.internal/shared/config"

// RaiseCommand is the command that adopts a limit that a provider states for a window of a plan.
func RaiseCommand(plan string, w config.Window, limit config.Units) string {
	return "apiproxy config set plans." + plan + ".windows." + w.Of + ".limit=" + limit.String()
}
