package commands

import (
	"strings"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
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
			name, setting, hasSetting := strings.Cut(args[0], "/")
			if hasSetting && setting != "per_user" && setting != "max_concurrent" {
				return a.changeWindow(cmd.Context(), p, args[0], client.WindowChange{All: all})
			}
			return a.changeLimit(cmd.Context(), p, name, setting, nil)
		},
	}
	allFlag(cmd, &all)
	p.flags(a, cmd)
	return cmd
}
