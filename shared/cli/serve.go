package cli

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// StartPatience is how long a start may take to end after a stop signal.
const StartPatience = 10 * time.Second

// Program is what [Serve] calls at each stage in the life of a server.
type Program struct {
	// Start gets a context that a stop signal ends.
	Start func(context.Context) error
	// Stop also follows a start that has failed. A second stop signal ends its context.
	Stop func(context.Context) error
	// Reload is called for SIGHUP, and ReopenLogs for SIGUSR1. Each logs its own failure.
	Reload, ReopenLogs func() error
	// Alive returns if the server still responds.
	Alive func()

	// Failed waits until the server cannot go on, or the context ends. It may be nil.
	Failed func(context.Context) error
	// Ready is called when the server serves, and Stopping at its stop signal. Both may be nil.
	Ready, Stopping func()
}

// Serve runs a program until it fails, or until SIGTERM or SIGINT. It tells systemd about each state.
func Serve(p Program) error {
	stop, upkeep := make(chan os.Signal, 2), make(chan os.Signal, 4)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	defer signal.Stop(stop)
	signal.Notify(upkeep, syscall.SIGHUP, syscall.SIGUSR1)

	finished, err := Start(stop, StartPatience, p.Start)
	switch {
	case !finished:
		return err // The start is still at work.
	case errors.Is(err, ErrStopped):
		return p.stopOnRequest(stop)
	case err != nil:
		return errors.Join(err, p.Stop(context.Background()))
	}
	if p.Ready != nil {
		p.Ready()
	}
	Notify(ServiceReady)
	Watchdog(p.Alive)

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go p.keepUp(ctx, upkeep) // A disk or store that hangs during a reload must not prevent a stop.
	failed := make(chan error, 1)
	if p.Failed != nil {
		go func() { failed <- p.Failed(ctx) }()
	}
	select {
	case err := <-failed:
		return errors.Join(err, p.Stop(context.Background()))
	case <-stop:
	}
	cancel()
	Notify(ServiceStopping)
	if p.Stopping != nil {
		p.Stopping()
	}
	return p.stopOnRequest(stop)
}

func (p Program) stopOnRequest(hurry <-chan os.Signal) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-hurry:
			cancel()
		case <-ctx.Done():
		}
	}()
	return p.Stop(ctx)
}

func (p Program) keepUp(ctx context.Context, signals <-chan os.Signal) {
	for {
		select {
		case <-ctx.Done():
			return
		case s := <-signals:
			if s == syscall.SIGHUP {
				Reload(p.Reload)
			} else {
				go func() { _ = p.ReopenLogs() }() // That waits for the disk, and a reload must not.
			}
		}
	}
}
