package oneprocess

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/shared/cli"
)

// StartPatience is how long a start waits for the nodes' shares, and how long it may take to end.
const StartPatience = 10 * time.Second

// Program is what [Serve] calls at each stage in the life of a [Group].
type Program struct {
	// Start returns what it has started, also with an error. A stop signal ends its context.
	Start func(context.Context) (Group, error)
	// Ready is called when the group serves requests.
	Ready func(Group)
	// Reload is called for SIGHUP.
	Reload func(Group) error
	// Stopping is called for SIGTERM and SIGINT.
	Stopping func()
}

// Serve runs a program until it fails, or until SIGTERM or SIGINT. A second of these signals cuts
// off the requests in flight. SIGUSR1 reopens the logs. Serve tells systemd about each state.
func Serve(p Program) error {
	stop, upkeep := make(chan os.Signal, 2), make(chan os.Signal, 4)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	defer signal.Stop(stop)
	signal.Notify(upkeep, syscall.SIGHUP, syscall.SIGUSR1)

	var g Group
	finished, err := cli.Start(stop, StartPatience, func(ctx context.Context) (err error) {
		g, err = p.Start(ctx)
		return err
	})
	switch {
	case !finished:
		return err // The start is still at work on g.
	case errors.Is(err, cli.ErrStopped):
		return stopOnRequest(g, stop)
	case err != nil:
		return errors.Join(err, g.Stop(context.Background()))
	}
	p.Ready(g)
	cli.Notify(cli.ServiceReady)
	cli.Watchdog(g.checkAlive)

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go keepUp(ctx, p, g, upkeep) // A disk that hangs during a reload must not prevent a stop.
	failed := make(chan error, 1)
	go func() { failed <- g.Failed(ctx) }()
	select {
	case err := <-failed:
		return errors.Join(err, g.Stop(context.Background()))
	case <-stop:
		cancel()
		cli.Notify(cli.ServiceStopping)
		p.Stopping()
		return stopOnRequest(g, stop)
	}
}

// stopOnRequest does not count requests that were cut off as a failure. The nodes have logged them.
func stopOnRequest(g Group, hurry <-chan os.Signal) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-hurry:
			cancel()
		case <-ctx.Done():
		}
	}()
	return withoutCutOff(g.Stop(ctx))
}

// withoutCutOff keeps the other errors of those that were joined.
func withoutCutOff(err error) error {
	if !errors.Is(err, node.ErrCutOff) {
		return err
	}
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return nil
	}
	var others []error
	for _, part := range joined.Unwrap() {
		if part == node.ErrCutOff { //nolint:errorlint // Only the node's own message wraps it directly.
			return nil
		}
		others = append(others, withoutCutOff(part))
	}
	return errors.Join(others...)
}

func keepUp(ctx context.Context, p Program, g Group, signals <-chan os.Signal) {
	for {
		select {
		case <-ctx.Done():
			return
		case s := <-signals:
			if s == syscall.SIGUSR1 {
				_ = g.ReopenLogs() // Each part logs its failure.
				continue
			}
			cli.Reload(func() error { return p.Reload(g) })
		}
	}
}

// checkAlive returns when the controller and each node have responded.
func (g Group) checkAlive() {
	g.Controller.Status()
	for _, n := range g.Nodes {
		n.Status()
	}
}
