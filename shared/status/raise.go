package status

import "apiproxy.internal/shared/config"

// RaiseCommand is the command that adopts a limit that a provider states for a window of a plan.
func RaiseCommand(plan, window string, limit config.Units) string {
	return "apiproxy config set plans." + plan + ".windows." + window + ".limit=" + limit.String()
}
