package commands

import (
	"strings"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
)

func (a *app) adopt() *cobra.Command {
	var p publishing
	cmd := &cobra.Command{
		Use: "adopt [NAME [preset=PRESET]]", Short: "Update the presets and built-in plans in use to their latest versions, keeping your overrides", Args: words(0, 2),
		Long:    "NAME is one plan, or one provider with its plan.\nA provider without a recorded preset is skipped unless you specify preset=PRESET. apiproxy status shows the commands.",
		Example: "  apiproxy config adopt --dry-run\n  apiproxy config adopt zerion preset=zerion-developer --wait",
		RunE: func(cmd *cobra.Command, args []string) error {
			name, preset, err := parseAdopted(args)
			if err != nil {
				return err
			}
			c, err := a.connect()
			if err != nil {
				return err
			}
			defer c.Close()
			return a.publish(cmd.Context(), c, p, func(ch client.Change) (client.Answer[client.Outcome], error) {
				return c.Adopt(cmd.Context(), name, preset, ch)
			})
		},
	}
	p.flags(a, cmd)
	return cmd
}

func parseAdopted(args []string) (name, preset string, err error) {
	switch {
	case len(args) == 0:
		return "", "", nil
	case len(args) == 1 && args[0] != "" && !strings.Contains(args[0], "="):
		return args[0], "", nil
	case len(args) == 2 && strings.HasPrefix(args[1], "preset="):
		preset = strings.TrimPrefix(args[1], "preset=")
		return args[0], cleanPreset(preset), checkPreset(cleanPreset(preset))
	}
	return "", "", misuse("specify a plan, a provider, or a provider and its preset, such as zerion preset=zerion-developer")
}
