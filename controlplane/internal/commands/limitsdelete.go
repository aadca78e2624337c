package commands

import (
	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/config"
)

func (a *app) deleteLimit() *cobra.Command {
	var p publishing
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Remove a rate limit (global, per_ip or a provider's); the provider's plan still applies", Args: words(1, 1),
		ValidArgsFunction: a.completeLimit,
		RunE: func(cmd *cobra.Command, args []string) error {
			name := args[0]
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
	p.flags(a, cmd)
	return cmd
}
