package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// runProgram has the node and the controller, which apiproxy does not link.
const runProgram = "apiproxy-run"

func (a *app) runCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "run", Short: "Run the proxy on this machine, in one process", Args: words(0, 0),
		Long: "run starts a node, a controller and the status page. It reads apiproxy.yaml and, for the keys, .env.\n" +
			"Variables of the environment win over .env. apiproxy reload or SIGHUP reads both files again.\n" +
			"Each flag of run also has a variable: --listen is APIPROXY_LISTEN.",
		Example: "  apiproxy init coingecko-demo\n  apiproxy run",
		RunE: func(cmd *cobra.Command, _ []string) error {
			program, err := findRunProgram()
			if err != nil {
				return err
			}
			args := []string{program}
			cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
				if f.Changed {
					args = append(args, "--"+f.Name+"="+f.Value.String())
				}
			})
			// The program replaces this process, so signals and systemd reach it directly.
			err = syscall.Exec(program, args, os.Environ())
			return fmt.Errorf("cannot execute %s: %w", program, err)
		},
	}
	flags := cmd.Flags()
	flags.String("config", defaultConfigFile, "configuration `FILE`")
	flags.Bool("watch-config", false, "apply edits of the configuration file whenever it or .env has changed")
	flags.String("listen", "127.0.0.1:8080", "`ADDR` that applications call")
	flags.String("control-listen", "127.0.0.1:8090", "`ADDR` of the status page and the admin API")
	flags.String("data-dir", "", "`DIR` of the totals and the configuration in force; default: NAME-data beside NAME.yaml")
	flags.String("log-dir", "", "`DIR` of the logs; - is standard output; default: logs in the data directory")
	flags.String("log-level", "warn", "lowest `LEVEL` that is logged to the standard error: debug, info, warn or error")
	flags.String("admin-token-file", "", "`FILE` with the token for changes; without one only this machine may change anything")
	addNodeFlags(flags)
	return cmd
}

func addNodeFlags(flags *pflag.FlagSet) {
	flags.String("admin-listen", "", "`ADDR` of a separate port for the node's /metrics, /status and /circuit-breaker-stats")
	flags.Bool("hide-caller-metrics", false, "leave what each caller has used out of /metrics and /status at --listen")
	flags.String("tls-cert", "", "PEM `FILE` with the certificate of --listen and its intermediate certificates")
	flags.String("tls-key", "", "PEM `FILE` with its private key; SIGHUP reads both again")
	flags.String("tls-min", "1.2", "oldest TLS `VERSION` of clients, 1.2 or 1.3")
	flags.String("cluster-id", "", "`ID` that the node uses to detect request loops; default: a random one")
	flags.Duration("drain-delay", 0, "`TIME` from \"not ready\" to closing the port, for a balancer to notice")
	flags.Duration("drain-timeout", 30*time.Second, "`TIME` that requests in flight get after the port closes")
}

// findRunProgram looks where the archive, make build, make install and the package put it. It does
// not search PATH, which may lead to another version.
func findRunProgram() (string, error) {
	self, err := os.Executable()
	if err == nil {
		self, err = filepath.EvalSymlinks(self)
	}
	if err != nil {
		return "", fmt.Errorf("cannot find %s: %w", runProgram, err)
	}
	dir := filepath.Dir(self)
	for _, folder := range []string{dir, filepath.Join(dir, "../lib/api-proxy")} {
		path := filepath.Join(folder, runProgram)
		_, err = os.Stat(path)
		if err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("run needs the program %s in %s; it comes with the archives, the Debian package and make install", runProgram, dir)
}
