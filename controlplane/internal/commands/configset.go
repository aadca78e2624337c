package commands

import (
	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
)

func (a *app) setConfig() *cobra.Command {
	var p publishing
	cmd := &cobra.Command{
		Use: "set FIELD=VALUE...", Short: "Change single settings, such as a limit of a plan", Args: words(1, maxFields),
		Long:    "FIELD is a setting, with dots between levels; VALUE is YAML, and an empty one removes the field.",
		Example: "  apiproxy config set plans.coingecko-basic.windows.month.limit=500k --wait",
		RunE: func(cmd *cobra.Command, args []string) error {
			fields, err := parseFields(args)
			if err != nil {
				return err
			}
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			return a.publish(p, func(ch client.Change) (client.Answer[client.Outcome], error) {
				return c.Patch(cmd.Context(), encode(fields), ch)
			})
		},
	}
	p.flags(a, cmd)
	return cmd
}
