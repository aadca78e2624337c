package commands

import (
	"context"
	"time"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/status"
)

// warnOfMissingKey waits for the nodes' next report, which they send once a second, because only
// they know whether they have a new provider's key. A node may report the revision earlier than that.
func (a *app) warnOfMissingKey(ctx context.Context, c *client.Client, provider string) {
	const polls, interval = 8, 200 * time.Millisecond
	for range polls {
		state, err := c.Status(ctx)
		if err != nil || len(state.Value.Nodes) == 0 || state.Value.Providers[provider].Credential == status.KeyNotPermitted {
			return
		}
		if state.Value.Providers[provider].Credential == "missing" {
			a.warn("the key of %s is missing, so its requests get 503. apiproxy providers list shows the variable; "+
				"with apiproxy run, set it in .env and run apiproxy reload; otherwise set it in the environment of the nodes and restart them", provider)
			return
		}
		time.Sleep(interval)
	}
}
