package commands

import (
	"fmt"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/config"
)

func (a *app) adopt() *cobra.Command {
	var p publishing
	cmd := &cobra.Command{
		Use: "adopt [PLAN]", Short: "Publish this release's version of the built-in plans in use; your own changes stay", Args: words(0, 1),
		RunE: func(cmd *cobra.Command, names []string) error {
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			text, revision, err := document(cmd.Context(), c, nil)
			if err != nil {
				return err
			}
			doc, _, err := config.ParsePublished(text)
			if err != nil {
				return fmt.Errorf("cannot read the configuration in force; use the apiproxy of the controller's release: %w", err)
			}
			if len(names) == 0 {
				names = doc.OutdatedPlans()
			}
			doc, err = doc.AdoptPlans(names)
			if err != nil {
				return err
			}
			return a.publish(p, func(ch client.Change) (client.Answer[client.Outcome], error) {
				ch.Revision = revision
				return c.Replace(cmd.Context(), doc.PublishedJSON(), ch)
			})
		},
	}
	p.flags(a, cmd)
	return cmd
}
