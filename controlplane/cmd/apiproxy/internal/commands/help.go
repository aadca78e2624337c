package commands

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"
)

const about = `apiproxy runs and manages API Proxy. Begin with "apiproxy init" and "apiproxy run".`

const connectionAndExitCodes = `By default, commands connect to the controller at http://127.0.0.1:8090. For other
clusters, use --server, or save their addresses and tokens with "apiproxy context add".
Changes require a controller token, from APIPROXY_TOKEN, --token-file or the
context. The token that a controller of this machine has generated is found
by itself, if you have started that controller.

Exit codes: 0 success; 1 rejected or failed; 2 usage error; 3 controller
unreachable; 4 token missing, invalid or not authorized; 5 conflict with a
concurrent configuration change; 6 applied, but --wait timed out before all nodes
confirmed; 7 differences found (config diff --exit-code).`

// addSection adds commands that the help lists under one title.
func addSection(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, cmd := range commands {
		cmd.GroupID = title
	}
	root.AddCommand(commands...)
}

// printHelp is cobra's help, with the program's commands before its details.
func printHelp(cmd *cobra.Command, _ []string) {
	// pflag appends this to every switch. Blanks keep the columns aligned.
	const values = "[=true|false]"
	usage := strings.ReplaceAll(cmd.UsageString(), values, strings.Repeat(" ", len(values)))
	text := about + "\n\n" + usage + "\n" + connectionAndExitCodes + "\n"
	if cmd.HasParent() {
		text = strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short)) + "\n\n" + usage
	}
	_, _ = cmd.OutOrStdout().Write([]byte(text))
}
