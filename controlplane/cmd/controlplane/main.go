// Command controlplane runs a controller of API Proxy.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
	"time"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/shared/cli"
)

const about = "controlplane: the controller of API Proxy. It divides the limits among the nodes, publishes the configuration, decides the state of the circuit breakers and shows the cluster."

// Exit codes: 0 a clean stop or a valid configuration, 1 a failure, 2 wrong
// flags.
func main() {
	os.Exit(run(os.Args[1:], os.Stdout, os.Stderr))
}

func run(args []string, stdout, stderr io.Writer) int {
	o := controller.DefaultOptions()
	o.Version = cli.Version()
	fs := flag.NewFlagSet("controlplane", flag.ContinueOnError)
	configFile := fs.String("config", "", "configuration `FILE`, YAML or JSON, published if nothing has been published before; apiproxy reload or SIGHUP applies later edits. Without it: the presets for Zerion, CoinGecko and Alchemy")
	fs.BoolVar(&o.WatchConfig, "watch-config", false, "apply edits of --config at the start and whenever the file has changed. When it is first set on existing data, a differing file waits for apiproxy reload")
	fs.StringVar(&o.Listen, "listen", o.Listen, "`ADDR` of the API, /status and /metrics")
	fs.StringVar(&o.Advertise, "advertise", "", "`HOST:PORT` where other controllers on the same NATS reach --listen; default: its port at the address used towards NATS")
	fs.StringVar(&o.AllowedHosts, "allowed-hosts", "", "`NAME`[,NAME] by which browsers may use the API over plain HTTP, as behind a proxy with TLS; addresses, localhost and private names always may")
	fs.StringVar(&o.NATSListen, "nats-listen", o.NATSListen, "`ADDR` of the embedded NATS, where the nodes connect; beyond loopback it needs a secret")
	fs.StringVar(&o.NATSURL, "nats-url", "", "`URL`[,URL] of an external NATS with JetStream; without it NATS runs in this process")
	secretFile := fs.String("nats-secret-file", "", "`FILE` with the secret that all nodes share; "+cli.EnvName("nats-secret")+" may hold it instead")
	fs.StringVar(&o.ClusterPeers, "cluster-peers", "", "`HOST:PORT`[,HOST:PORT] of the embedded NATS of three or five controllers, this one included, in the same order everywhere: any of them may fail. A new cluster takes over the data of the first one")
	fs.StringVar(&o.ClusterListen, "cluster-listen", o.ClusterListen, "`ADDR` where the embedded NATS listens for the other controllers")
	fs.StringVar(&o.ClusterName, "cluster-name", o.ClusterName, "`NAME` of the cluster, the same at all controllers")
	clusterFile := fs.String("cluster-secret-file", "", "`FILE` with the secret that controllers use to authenticate each other; "+cli.EnvName("cluster-secret")+" may hold it instead. Default: that of the nodes")
	fs.StringVar(&o.NATSCA, "nats-tls-ca", "", "PEM `FILE` with the authorities that sign the nodes' certificates or, with --nats-url, that of NATS")
	fs.StringVar(&o.NATSCert, "nats-tls-cert", "", "PEM `FILE` with the certificate of the embedded NATS or, with --nats-url, of this controller")
	fs.StringVar(&o.NATSKey, "nats-tls-key", "", "PEM `FILE` with its private key")
	fs.StringVar(&o.ClusterID, "cluster-id", "", "`ID` that nodes use to detect request loops; default: a random one kept in the store")
	tokenFile := fs.String("admin-token-file", "", "`FILE` with the token for changes; "+cli.EnvName("admin-token")+" may hold it instead. Without any token only this machine may change anything")
	fs.StringVar(&o.TokensFile, "tokens-file", "", "`FILE` with a name, a role (viewer, operator or admin) and a token in each line; then reading needs a token, too. SIGHUP reads it again")
	fs.StringVar(&o.DataDir, "data-dir", o.DataDir, "`DIR` for the data that must survive a restart")
	fs.StringVar(&o.LogDir, "log-dir", o.LogDir, "`DIR` of control.log; - is standard output")
	fs.StringVar(&o.TLSCert, "tls-cert", "", "PEM `FILE` with the certificate of --listen and its intermediate certificates")
	fs.StringVar(&o.TLSKey, "tls-key", "", "PEM `FILE` with its private key; SIGHUP reads both again")
	fs.StringVar(&o.TLSMin, "tls-min", o.TLSMin, "oldest TLS `VERSION` of clients, 1.2 or 1.3")
	check := fs.Bool("check", false, "print every problem of the configuration and exit, 0 if it would be accepted")
	message := fs.String("show-message", "", "print the message from NATS in `FILE` as JSON and exit, also a binary one")
	plans := fs.Bool("print-plans", false, "print the plans of providers that are built in, to be copied into a configuration, and exit")
	schema := fs.Bool("print-schema", false, "print the JSON Schema of a configuration, for editors, and exit")
	logLevel := cli.LogLevel(fs, slog.LevelInfo)
	version := fs.Bool("version", false, "print the version and exit")
	actions := []string{"check", "print-plans", "print-schema", "show-message", "version"}
	fs.Usage = func() { cli.Usage(fs, stdout, about, actions...) }
	err := cli.Parse(fs, args, os.LookupEnv, actions...)
	if err == nil {
		err = errors.Join(cli.CheckListen("listen", o.Listen), cli.CheckListen("nats-listen", o.NATSListen), cli.CheckURLs("nats-url", o.NATSURL))
	}
	if err == nil {
		cli.WarnEmptyURL(stderr, "nats-url", o.NATSURL)
		o.NATSSecret, err = cli.Secret("nats-secret", *secretFile, os.LookupEnv)
	}
	if err == nil {
		o.ClusterSecret, err = cli.Secret("cluster-secret", *clusterFile, os.LookupEnv)
	}
	if err == nil {
		o.AdminToken, err = cli.Secret("admin-token", *tokenFile, os.LookupEnv)
	}
	if *configFile != "" {
		o.Source = controller.FileSource(*configFile)
		o.SourceFiles = []string{*configFile}
	}
	switch {
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err != nil:
		fmt.Fprintln(stderr, "controlplane:", err)
		return 2
	case *version:
		fmt.Fprintln(stdout, "controlplane", o.Version)
		return 0
	case *message != "":
		text, err := controller.ShowMessage(*message)
		if err != nil {
			fmt.Fprintln(stderr, "controlplane:", err)
			return 1
		}
		fmt.Fprintln(stdout, text)
		return 0
	case *check:
		doc, warnings, err := controller.Check(o)
		return cli.PrintCheck(stdout, doc, warnings, err)
	case *plans:
		return cli.PrintPlans(stdout)
	case *schema:
		fmt.Fprint(stdout, controller.ConfigSchema())
		return 0
	}
	o.Log = slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: logLevel})
	if err := serve(o); err != nil {
		fmt.Fprintln(stderr, "controlplane:", err)
		return 1
	}
	return 0
}

// gcPercent is GOGC, unless the environment says otherwise: the reports of a hundred
// nodes are two thousand short-lived messages a second. A tenth of a controller's work was
// collecting them; this trades 15 MB for that, and three times the nodes' shared cache if
// that is full. GOMEMLIMIT bounds it.
const gcPercent = 300

// startPatience is how long a start that is to end may take for that.
const startPatience = 10 * time.Second

// serve runs a controller until SIGTERM or SIGINT, which end a start too; SIGHUP
// publishes the configuration file and reads the certificates again, SIGUSR1 reopens
// the log.
func serve(o controller.Options) error {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	go spareProcessors()
	stop, upkeep := make(chan os.Signal, 2), make(chan os.Signal, 4)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	signal.Notify(upkeep, syscall.SIGHUP, syscall.SIGUSR1)
	var c *controller.Supervisor
	finished, err := cli.Start(stop, startPatience, func(ctx context.Context) (err error) {
		if c, err = controller.NewSupervisor(o); err == nil {
			err = c.Start(ctx)
		}
		return err
	})
	switch {
	case !finished:
		return err // c may be at work still
	case c == nil:
		return err
	case errors.Is(err, cli.ErrStopped): // it may have started all the same
		return c.Stop(context.Background())
	case err != nil:
		return err
	}
	go keepUp(c, upkeep) // apart: a store that does not answer must not keep the controller from stopping
	cli.Notify(cli.ServiceReady)
	cli.Watchdog(c.Alive)
	<-stop
	cli.Notify(cli.ServiceStopping)
	return c.Stop(context.Background())
}

// keepUp does what does not end the controller; what fails is logged there.
func keepUp(c *controller.Supervisor, signals <-chan os.Signal) {
	for s := range signals {
		if s == syscall.SIGHUP {
			cli.Notify(cli.ServiceReloading)
			_ = c.Reload()
			cli.Notify(cli.ServiceReady)
		} else {
			_ = c.ReopenLog()
		}
	}
}
