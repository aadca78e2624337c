// Command ops does in a container what a shell would be needed for: the images
// have none. It reports health, prepares the first start, runs the balancer and
// decides for make apply.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"apiproxy.internal/deploy/internal/apply"
	"apiproxy.internal/deploy/internal/balance"
)

const usage = `ops runs maintenance tasks in containers that have no shell.

  ops health PATH [ADDR]   exit 0 if http://ADDR/PATH returns 200. ADDR is overridden by
                           APIPROXY_LISTEN, if changed; https if APIPROXY_TLS_CERT is set
                           or ADDR begins with https://
  ops init DIR             generate missing node and controller secrets in DIR.
                           OPS_OWN=PATH:UID:GID[,...] lists directories to
                           create and chown
  ops print FILE           print a file, such as the admin token
  ops status               print the status of this container's node
  ops apply DECISION       used by make apply, which pipes Docker's output into it
  ops balance              run nginx in front of the nodes; LB_NODES, LB_CONTROL,
                           LB_METHOD, LB_TRUSTED_PROXIES, LB_TLS_CERT, LB_TLS_KEY
                           configure it. With LB_CONTROL=none, LB_NODES lists controllers
`

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

// run returns the exit code: 0 done, 1 failed, 2 wrong words.
func run(args []string, stdout, stderr io.Writer) int {
	err := errUsage
	if len(args) > 0 {
		rest := args[1:]
		switch {
		case args[0] == "--help" || args[0] == "help":
			fmt.Fprint(stdout, usage)
			return 0
		case args[0] == "health" && (len(rest) == 1 || len(rest) == 2):
			err = health(rest, os.Getenv)
		case args[0] == "init" && len(rest) == 1:
			err = prepare(rest[0], os.Getenv("OPS_OWN"), stdout)
		case args[0] == "print" && len(rest) == 1:
			err = show(rest[0], stdout)
		case args[0] == "status" && len(rest) == 0:
			err = printStatus(os.Getenv, stdout)
		case args[0] == "apply" && len(rest) == 1:
			err = apply.Run(rest[0], os.Stdin, stdout)
		case args[0] == "balance" && len(rest) == 0:
			err = runBalancer(stderr)
		}
	}
	switch {
	case errors.Is(err, errUsage):
		fmt.Fprint(stderr, usage)
		return 2
	case err != nil:
		fmt.Fprintln(stderr, "ops:", err)
		return 1
	}
	return 0
}

var errUsage = errors.New("invalid arguments")

// maxShown bounds a file that is printed.
const maxShown = 1 << 20

func show(path string, w io.Writer) error {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > maxShown) {
		return fmt.Errorf("%s must be a regular file no larger than 1 MiB", path)
	}
	text, err := os.ReadFile(path)
	if err == nil {
		_, err = w.Write(text)
	}
	return err
}

// runBalancer runs until SIGTERM or SIGINT; SIGHUP reads the certificate again.
func runBalancer(stderr io.Writer) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT, syscall.SIGQUIT)
	defer stop()
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	settings, err := balance.FromEnv(os.Getenv)
	if err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(stderr, nil))
	err = passOnFileLimit()
	if err != nil {
		log.Warn("cannot raise the open file limit for nginx; set ulimits.nofile for this container", "error", err)
	}
	return balance.Run(ctx, settings, hangups, log)
}

// passOnFileLimit lets nginx open as many files as the hard limit allows. Go has raised the soft
// limit that far, but lowers it again for child processes unless the program has set it itself.
func passOnFileLimit() error {
	var limit syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	if err != nil {
		return err
	}
	return syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
}
