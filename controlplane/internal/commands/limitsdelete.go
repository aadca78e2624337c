package commands

import (
	"strings"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/config"
)

func (a *app) deleteLimit() *cobra.Command {
	var p publishing
	var all bool
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Remove a rate limit (global, per_ip or a provider's), or a window of a plan", Args: words(1, 1),
		Long:              "Without its rate limit, a provider's plan still applies. Removing a window also removes its counters and its own prices.",
		Example:           "  apiproxy limits delete zerion\n  apiproxy limits delete zerion/day\n  apiproxy limits delete zerion/per_user",
		ValidArgsFunction: a.completeLimit,
		RunE: func(cmd *cobra.Command, args []string) error {
			name := args[0]
			if provider, ok := userLimitOf(name); ok {
				return a.patchUserLimit(cmd.Context(), p, provider, nil)
			}
			if strings.Contains(name, "/") {
				return a.changeWindow(cmd.Context(), p, name, client.WindowChange{All: all})
			}
			if name != client.Global && name != client.PerIP {
				return a.patchProvider(cmd.Context(), p, name, object{"rate_limit": object{"per_provider": object{name: nil}}})
			}
			// In a merge patch, null would bring back the default limit.
			return a.withConfig(cmd.Context(), func(c *client.Client, doc *config.Document, revision uint64) error {
				if name == client.Global {
					doc.RateLimit.Global = nil
				} else {
					doc.RateLimit.PerIP = nil
				}
				return a.publish(cmd.Context(), c, p, func(ch client.Change) (client.Answer[client.Outcome], error) {
					ch.Revision = revision
					return c.Replace(cmd.Context(), doc.JSON(), ch)
				})
			})
		},
	}
	allFlag(cmd, &all)
	p.flags(a, cmd)
	return cmd
}
