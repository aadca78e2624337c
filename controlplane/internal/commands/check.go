package commands

import (
	"github.com/spf13/cobra"

	"apiproxy.internal/shared/cli"
	"apiproxy.internal/shared/config"
)

func (a *app) check() *cobra.Command {
	return &cobra.Command{
		Use: "check FILE", Short: "Validate a configuration file offline and print all problems", Args: words(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			text, err := a.read(args[0])
			if err != nil {
				return err
			}
			doc, warnings, err := config.ParseFile(text, a.variablesOf(args[0]))
			if code := cli.PrintCheck(a.Out, doc, warnings, err); code != 0 {
				return end(code)
			}
			return nil
		},
	}
}
