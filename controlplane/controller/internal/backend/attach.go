// Package backend implements httpapi.Backend: it reads the leader's state for the API and
// carries out operators' commands. It does not know how its controller became the leader.
package backend

import (
	"context"
	"log/slog"
	"time"

	"apiproxy.internal/controlplane/internal/broker"
	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/controlplane/internal/events"
	"apiproxy.internal/controlplane/internal/httpapi"
	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/controlplane/internal/metrics"
	"apiproxy.internal/controlplane/internal/store"
	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/host"
	"apiproxy.internal/shared/security/keybinding"
	"apiproxy.internal/shared/status"
)

// Backend serves the API of one leading controller. The API is built while the controller still
// follows, so it may be given the zero value; Attach must come before the first call. After
// that, all methods are safe for concurrent use.
type Backend struct {
	Parts // They never change after Attach.

	// orders lets one command run at a time, so that the store and the leader see commands in
	// the same order. Publishing does not take it, because it uses compare-and-set.
	orders kv.Mutex
}

var _ httpapi.Backend = (*Backend)(nil)

// Parts are what a Backend needs of its controller. All are required.
type Parts struct {
	// Running ends when the controller stops.
	Running context.Context
	// Host is nil on the real machine.
	Host host.Host
	// Binding is nil without --bind-keys.
	Binding *keybinding.Policy

	Broker  *broker.Broker
	Store   *store.Store
	Usage   *usage.Ledger
	Hub     *events.Hub
	Metrics *metrics.Metrics
	Log     *slog.Logger

	// Loop returns the leader's loop, or nil before it runs.
	Loop func() *leader.Loop
	// Confirm renews the lock. It returns kv.ErrConflict if another controller has it.
	Confirm func(context.Context) error
	// Configure applies a revision. It must be called in the leader's loop.
	Configure func(*leader.Leader, time.Time, document.Published)
	// Event counts, logs and publishes an event.
	Event func(name string, data any)
	// Status returns the view of the whole cluster.
	Status func() status.Document
	// Trouble returns why the lock cannot be renewed, or nil if it can.
	Trouble func() *string
	// Stores returns the servers that keep the store, or nil while they are unknown.
	Stores func() *[]status.Store
}

// Attach connects the backend to a controller that has begun to lead.
func (b *Backend) Attach(p Parts) { b.Parts = p }

// Status is the view of the whole cluster.
func (b *Backend) Status() status.Document { return b.Parts.Status() }

// ask runs f in the leader's loop and waits for it. It reports false if the loop does not run.
func (b *Backend) ask(f func(*leader.Leader, time.Time)) bool {
	loop := b.Loop()
	return loop != nil && loop.Do(context.Background(), f)
}

// Drain stops the leader from handing out units of periods, and waits until the unspent ones
// are stored or ctx ends.
func (b *Backend) Drain(ctx context.Context) {
	b.ask((*leader.Leader).Stop)
	b.await(ctx, (*leader.Leader).Flushed)
}
