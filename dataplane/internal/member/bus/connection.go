package bus

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"apiproxy.internal/shared/wire"
)

// The library reconnects by itself, except after a server error that it does not know, such as "Maximum
// Payload Violation". It then closes the connection for good, so the bus opens another.

// A connection is the library's client, which reconnects until it is closed.
type connection struct {
	*nats.Conn
	js     jetstream.JetStream
	closed chan struct{}
}

// Each read begins with stream or bucket, which make no request without a connection: nats.go 1.56
// keeps an entry for ever for each request that it fails to send (nats-io/nats.go#2310).

func (c *connection) stream(ctx context.Context, bucket string) (jetstream.Stream, error) {
	if !c.IsConnected() {
		return nil, errNoConnection
	}
	return c.js.Stream(ctx, wire.Stream(bucket))
}

func (c *connection) bucket(ctx context.Context, name string) (jetstream.KeyValue, error) {
	if !c.IsConnected() {
		return nil, errNoConnection
	}
	return c.js.KeyValue(ctx, name)
}

// open replaces the connection with one that has all subscriptions. It does not dial yet, because
// subscribing would wait for the attempt.
func (b *Bus) open() error {
	b.subscribing.Lock()
	defer b.subscribing.Unlock()
	b.dialer.begun.Store(false)
	c := &connection{closed: make(chan struct{})}
	var err error
	c.Conn, err = nats.Connect(b.options.URL, append(b.natsOptions(), nats.ClosedHandler(func(*nats.Conn) { close(c.closed) }))...)
	if err != nil {
		return fmt.Errorf("--nats-url: %w", err)
	}
	c.js, err = jetstream.New(c.Conn)
	for subject, handle := range b.subscriptions {
		if err == nil {
			_, err = c.Subscribe(subject, handle)
		}
	}
	if err != nil {
		c.Close()
		return fmt.Errorf("--nats-url: %w", err)
	}
	b.current.Store(c)
	return nil
}

func (b *Bus) conn() *connection { return b.current.Load() }

// subscribe adds a subscription to the open connection, and to those that replace it.
func (b *Bus) subscribe(subject string, handle nats.MsgHandler) {
	b.subscribing.Lock()
	defer b.subscribing.Unlock()
	b.subscriptions[subject] = handle
	_, _ = b.conn().Subscribe(subject, handle) // It fails only on a closed connection.
}

// reopen replaces each connection that the library has closed, until ctx ends.
func (b *Bus) reopen(ctx context.Context) {
	for {
		old := b.conn()
		select {
		case <-ctx.Done():
			return
		case <-old.closed:
		}
		b.options.Trouble(closedByServer, plain(old.LastError()))
		for err := b.open(); err != nil; err = b.open() {
			b.options.Trouble("cannot connect to NATS", err)
			select {
			case <-ctx.Done():
				return
			case <-time.After(retryRead):
			}
		}
		b.dialer.begun.Store(true)
	}
}

const closedByServer = "NATS has closed a connection; opening another"
