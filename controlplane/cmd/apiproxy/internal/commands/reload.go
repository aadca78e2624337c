package commands

import (
	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
)

func (a *app) reload() *cobra.Command {
	var p publishing
	cmd := &cobra.Command{
		Use: "reload", Short: "Reload the controller's configuration file and print the result", Args: words(0, 0),
		Long: "The leader reads its local file and applies the edits. Changes made to other settings with apiproxy are kept.\n" +
			"With apiproxy run, it also loads the keys in .env, which --dry-run does not compare.\n" +
			"Other nodes and controllers reload key files, admin tokens and certificates when they change.",
		Example: "  apiproxy reload --dry-run\n  apiproxy reload --wait",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			done, err := c.Reload(cmd.Context(), client.Change{Reason: a.reason, DryRun: p.dryRun, Wait: p.wait})
			if err != nil {
				return err
			}
			err = a.showOutcome(done, done.Value.Changes, p.dryRun)
			if err == nil && len(done.Value.Pending) > 0 {
				return end(Incomplete)
			}
			return err
		},
	}
	p.flags(a, cmd)
	return cmd
}
