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
			"Environment variables take precedence over .env. apiproxy reload or SIGHUP reloads both files.\n" +
			"Each flag can also be set by an environment variable, such as APIPROXY_LISTEN for --listen.",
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
	flags.Bool("watch-config", false, "reload automatically when the configuration file or .env changes")
	flags.String("listen", "127.0.0.1:8080", "`ADDR` to listen on for proxied requests")
	flags.String("control-listen", "127.0.0.1:8090", "`ADDR` to listen on for the status page and the admin API")
	flags.String("data-dir", "", "`DIR` for quota usage and the active configuration; default: NAME-data next to NAME.yaml")
	flags.String("log-dir", "", "`DIR` for logs; use - for standard output; default: logs in the data directory")
	flags.String("log-level", "warn", "minimum `LEVEL` logged to standard error: debug, info, warn or error")
	flags.String("admin-token-file", "", "`FILE` with the admin token, read again when it changes; default: a generated one in the data directory, which apiproxy finds")
	addNodeFlags(flags)
	return cmd
}

func addNodeFlags(flags *pflag.FlagSet) {
	flags.String("admin-listen", "", "`ADDR` of a separate listener for the node's /metrics, /status and /circuit-breaker-stats")
	flags.Bool("hide-caller-metrics", false, "omit per-caller usage from /metrics and /status on --listen")
	flags.Bool("secure-link", false, "accepted and ignored: the node and the controller share a process and a random secret")
	flags.Bool("bind-keys", true, "send a secret only to its preset's hosts, to where --config sends it, or to the hosts in NAME_HOSTS or FILE.hosts")
	flags.String("allowed-hosts", "", "host `NAME`[,NAME] under which a browser may open the status page and the API")
	flags.Bool("refuse-web-pages", true, "refuse requests that web pages of other sites cause, also for /status and /metrics; proxy.cors lists your own pages")
	flags.String("tls-cert", "", "PEM `FILE` with the TLS certificate chain for --listen")
	flags.String("tls-key", "", "PEM `FILE` with the private key for --tls-cert; both are read again when they change")
	flags.String("tls-min", "1.2", "minimum TLS `VERSION` accepted from clients: 1.2 or 1.3")
	flags.String("cluster-id", "", "`ID` that the node uses to detect request loops; default: a random one")
	flags.Duration("drain-delay", 0, "`TIME` to keep accepting connections after /ready starts failing at shutdown, so that load balancers can react")
	flags.Duration("drain-timeout", 30*time.Second, "maximum `TIME` to wait for in-flight requests after the listener closes")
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
	return "", fmt.Errorf("run requires the %s binary in %s; it comes with the release archives, the Debian package and make install", runProgram, dir)
}
