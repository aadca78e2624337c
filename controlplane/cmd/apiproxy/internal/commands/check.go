package commands

import (
	"cmp"

	"github.com/spf13/cobra"

	"apiproxy.internal/shared/cli"
	"apiproxy.internal/shared/config"
)

func (a *app) check() *cobra.Command {
	return &cobra.Command{
		Use: "check [FILE]", Short: "Validate a configuration file offline and print its problems", Args: words(0, 1),
		Long:       "Without FILE, check reads the same file as apiproxy run: the one in APIPROXY_CONFIG, or else apiproxy.yaml.",
		SuggestFor: []string{"validate", "lint"},
		RunE: func(_ *cobra.Command, args []string) error {
			file, _ := a.Lookup(cli.EnvName("config"))
			file = cmp.Or(file, defaultConfigFile)
			if len(args) > 0 {
				file = args[0]
			}
			text, err := a.read(file)
			if err != nil {
				return err
			}
			doc, warnings, err := config.ParseFile(text, a.variablesOf(file))
			if code := cli.PrintCheck(a.Out, doc, warnings, err); code != 0 {
				return end(code)
			}
			return nil
		},
	}
}
