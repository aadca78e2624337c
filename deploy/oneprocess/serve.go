package oneprocess

import (
	"context"
	"errors"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/shared/cli"
)

// StartPatience is how long a start waits for the nodes' shares.
const StartPatience = cli.StartPatience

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

// Serve is cli.Serve for a group. Requests that a stop cuts off are no failure; the nodes have logged them.
func Serve(p Program) error {
	var g Group
	return cli.Serve(cli.Program{
		Start: func(ctx context.Context) (err error) {
			g, err = p.Start(ctx)
			return err
		},
		Stop:       func(ctx context.Context) error { return withoutCutOff(g.Stop(ctx)) },
		Reload:     func() error { return p.Reload(g) },
		ReopenLogs: func() error { return g.ReopenLogs() },
		Alive:      func() { g.checkAlive() },
		Failed:     func(ctx context.Context) error { return g.Failed(ctx) },
		Ready:      func() { p.Ready(g) },
		Stopping:   p.Stopping,
	})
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

// checkAlive returns when the controller and each node have responded.
func (g Group) checkAlive() {
	g.Controller.Status()
	for _, n := range g.Nodes {
		n.Status()
	}
}
