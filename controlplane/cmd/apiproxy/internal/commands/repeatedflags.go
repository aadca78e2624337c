package commands

import (
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// warnOfRepeatedFlags warns of a flag that takes one value and got different ones, as in --by day
// --by caller. It is no error, because scripts override their own defaults that way.
func (a *app) warnOfRepeatedFlags(cmd *cobra.Command, args []string) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	cmd.Flags().Visit(flags.AddFlag)
	values := map[string]map[string]bool{}
	// The command has already reported a line that cannot be parsed.
	_ = flags.ParseAll(args, func(f *pflag.Flag, value string) error {
		if _, isList := f.Value.(pflag.SliceValue); isList || values[f.Name][value] {
			return nil
		}
		if values[f.Name] == nil {
			values[f.Name] = map[string]bool{}
		}
		values[f.Name][value] = true
		if len(values[f.Name]) == 2 {
			a.warn("--%s takes one value, so only the last one counts", f.Name)
		}
		return nil
	})
}
