package commands

import (
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"apiproxy.internal/shared/cli"
)

func (a *app) man() *cobra.Command {
	return &cobra.Command{
		Use: "man FOLDER", Short: "Generate a man page for each command in a directory", Args: words(1, 1),
		Example: "  apiproxy man /usr/local/share/man/man1 && man apiproxy-limits-set",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			root := cmd.Root()
			root.DisableAutoGenTag = true // the same program writes the same pages
			version, _, _ := strings.Cut(cli.Version(), " ")
			return doc.GenManTree(root, &doc.GenManHeader{Title: "APIPROXY", Section: "1", Source: "apiproxy " + version, Manual: "API Proxy"}, args[0])
		},
	}
}
