package broker

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"apiproxy.internal/shared/wire"
)

// The library reconnects by itself, except after a server error that it does not know, such as "Maximum
// Payload Violation". It then closes the connection for good, so the broker opens another.

// A connection is the library's client, which reconnects until it is closed.
type connection struct {
	conn   *nats.Conn
	js     jetstream.JetStream
	closed chan struct{}
}

func (b *Broker) conn() *nats.Conn        { return b.current.Load().conn }
func (b *Broker) js() jetstream.JetStream { return b.current.Load().js }

// mayRequest fails without a connection. Whatever is repeated during an outage checks it first: nats.go
// 1.56 keeps an entry for ever for each request that it fails to send (nats-io/nats.go#2310).
func (b *Broker) mayRequest() error {
	if conn := b.conn(); conn.IsReconnecting() || conn.IsClosed() {
		return nats.ErrDisconnected
	}
	return nil
}

// stream asks for the current state of a bucket's stream.
func (b *Broker) stream(ctx context.Context, bucket string) (jetstream.Stream, error) {
	if err := b.mayRequest(); err != nil {
		return nil, err
	}
	return b.js().Stream(ctx, wire.Stream(bucket))
}

// open waits for a connection until ctx ends, and makes it the current one with all subscriptions.
func (b *Broker) open(ctx context.Context) error {
	c := &connection{closed: make(chan struct{})}
	var err error
	c.conn, err = b.connect(ctx, func(*nats.Conn) { close(c.closed) })
	if err != nil {
		return err
	}
	b.subscribing.Lock()
	defer b.subscribing.Unlock()
	c.js, err = jetstream.New(c.conn, jetstream.WithDefaultTimeout(answerTimeout))
	for _, subscribe := range b.subscriptions {
		if err == nil {
			err = subscribe(c.conn)
		}
	}
	if err != nil {
		c.conn.Close()
		return fmt.Errorf("broker: %w", err)
	}
	b.current.Store(c)
	return nil
}

// subscribe adds a subscription to the connection, and to those that replace it.
func (b *Broker) subscribe(to func(*nats.Conn) error) error {
	b.subscribing.Lock()
	defer b.subscribing.Unlock()
	b.subscriptions = append(b.subscriptions, to)
	if err := to(b.conn()); !b.conn().IsClosed() || b.closing.Err() != nil {
		return err
	}
	return nil // The next connection gets it.
}

// reopen replaces each connection that the library has closed, until the broker closes.
func (b *Broker) reopen() {
	defer func() { b.conn().Close() }() // Close may have seen the previous one.
	for {
		old := b.current.Load()
		select {
		case <-b.closing.Done():
		case <-old.closed:
		}
		if b.closing.Err() != nil {
			return
		}
		b.log.Warn("NATS has closed the connection; opening another", "error", old.conn.LastError())
		select { // The server may close the next one too.
		case <-b.closing.Done():
			return
		case <-time.After(100 * time.Millisecond):
		}
		if err := b.open(b.closing); err == nil {
			b.state(b.conn().IsConnected())
		} else if b.closing.Err() == nil {
			b.log.Warn("cannot connect to NATS", "error", err)
		}
	}
}
