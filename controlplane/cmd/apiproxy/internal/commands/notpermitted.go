package commands

import (
	"context"
	"maps"
	"slices"
	"time"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/status"
)

// warnOfKeysNotPermitted prints the lines that --bind-keys needs for a new revision. Only the nodes
// know them, and report them together with the revision. The change is made, so errors are ignored.
func (a *app) warnOfKeysNotPermitted(ctx context.Context, c *client.Client, revision uint64) {
	const polls, interval = 10, 100 * time.Millisecond
	isBehind := func(n status.Node) bool { return n.State == status.Live && n.Revision < revision }
	var reasons map[string]string
	for range polls {
		state, err := c.Status(ctx)
		if err != nil {
			return
		}
		reasons = state.Value.NotPermitted
		if !slices.ContainsFunc(state.Value.Nodes, isBehind) {
			break
		}
		time.Sleep(interval)
	}
	for _, reason := range slices.Compact(slices.Sorted(maps.Values(reasons))) {
		a.warn("%s", reason)
	}
	if len(reasons) > 0 {
		a.warn("%s", status.NewAdvice("key_not_permitted").Remedy)
	}
}
