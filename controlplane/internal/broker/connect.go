package broker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"apiproxy.internal/shared/host"
)

// connect waits for a connection until ctx ends. Afterwards the client reconnects
// for ever. Its own patience is far too long for us: it would ping every two
// minutes, and keep what was published meanwhile to send it late.
func (b *Broker) connect(ctx context.Context, closed func(*nats.Conn)) (*nats.Conn, error) {
	opts := []nats.Option{
		nats.Name("api-proxy-control"),
		nats.PingInterval(time.Second), nats.MaxPingsOutstanding(2),
		nats.ReconnectWait(50 * time.Millisecond), nats.ReconnectJitter(50*time.Millisecond, 200*time.Millisecond),
		nats.MaxReconnects(-1), nats.ReconnectBufSize(-1), nats.Timeout(2 * time.Second),
		nats.IgnoreAuthErrorAbort(), // a server that is being set up may refuse us twice and then not
		nats.ErrorHandler(func(_ *nats.Conn, sub *nats.Subscription, err error) {
			subject := ""
			if sub != nil {
				subject = sub.Subject
			}
			b.log.Warn("nats", "error", err, "subject", subject)
		}),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) {
			b.state(false)
			if b.closing.Err() == nil {
				b.log.Warn("the connection to NATS is lost", "error", err)
			}
		}),
		nats.ReconnectHandler(func(*nats.Conn) { b.state(true) }),
		nats.ClosedHandler(closed),
	}
	url := b.opts.URL
	if b.server != nil {
		url = ""
		opts = append(opts, nats.InProcessServer(b.server), nats.UserInfo(controllerUser, b.server.token))
	} else {
		user := b.opts.User
		if user == "" {
			user = "controller"
		}
		if b.opts.Secret != "" {
			opts = append(opts, nats.UserInfoHandler(func() (string, string) { return user, b.opts.Keys()[0].Secret() }))
		}
		if b.opts.TLS != nil && (b.opts.TLS.CA != "" || b.opts.TLS.Cert != "") {
			opts = append(opts, clientTLS(b.opts.TLS))
		}
	}
	starting := &dialer{ctx: ctx, host: b.opts.Host}
	if b.server == nil {
		opts = append(opts, nats.SetCustomDialer(starting), nats.SkipHostLookup()) // the dialer does it
	}
	for {
		conn, err := nats.Connect(url, opts...)
		if err == nil && starting.done() {
			return conn, nil
		}
		if err == nil {
			conn.Close()
			err = ctx.Err()
		}
		if _, ok := errors.AsType[*fs.PathError](err); ok {
			return nil, fmt.Errorf("broker: %w; check the --nats-tls flags", err)
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("broker: cannot connect to NATS: %w (%w); check --nats-url, --nats-secret-file and the --nats-tls flags", hideUser(err), ctx.Err())
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// dialer makes the end of ctx end what the library waits for in its first attempts:
// names that are looked up, addresses that do not answer, servers that accept and say
// nothing. After done the connection, and the later attempts, are the library's own.
type dialer struct {
	ctx  context.Context
	host host.Host

	mu     sync.Mutex
	over   bool        // the start is
	detach func() bool // the newest connection from being closed; nil = there is none
}

// dialTimeout bounds the way to one server, names included.
const dialTimeout = 2 * time.Second

// Dial implements nats.CustomDialer.
func (d *dialer) Dial(network, address string) (net.Conn, error) {
	dial := host.Dialer(d.host, net.Dialer{Timeout: dialTimeout})
	d.mu.Lock()
	over := d.over
	d.mu.Unlock()
	if over {
		return dial(context.Background(), network, address)
	}
	conn, err := dial(d.ctx, network, address)
	if err == nil {
		d.guard(context.AfterFunc(d.ctx, func() { _ = conn.Close() }))
	}
	return conn, err
}

func (d *dialer) guard(detach func() bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.detach != nil {
		d.detach() // the one before has been given up
	}
	d.detach = detach
}

// done reports that the newest connection may stay, unless ctx has ended.
func (d *dialer) done() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.over = true
	return d.detach == nil || d.detach()
}

// hideUser makes sure that a URL with a password in it is not repeated.
func hideUser(err error) error {
	if strings.Contains(err.Error(), "@") {
		return errors.New("the address or credentials are invalid")
	}
	return err
}

// state keeps the order of NATS's callbacks, which come one after the other.
func (b *Broker) state(connected bool) {
	b.connected.Store(connected)
	select {
	case b.events <- connected:
	case <-b.closing.Done():
	}
}

// follow passes states on, and after a reconnection makes sure of the buckets: a
// server that was restarted has lost those in memory.
func (b *Broker) follow() {
	for {
		select {
		case <-b.closing.Done():
			return
		case connected := <-b.events:
			if connected {
				connected = b.returned()
			}
			if b.opts.OnState != nil {
				b.opts.OnState(connected)
			}
		}
	}
}

// returned makes sure of the buckets until that works or the connection is lost
// again.
func (b *Broker) returned() bool {
	for b.Connected() && b.closing.Err() == nil {
		err := b.ensureBuckets(b.closing)
		if err == nil {
			b.log.Info("the connection to NATS is back")
			b.resize()
			return true
		}
		b.log.Warn("NATS is available again, but its buckets are not", "error", err)
		select {
		case <-b.closing.Done():
		case <-time.After(200 * time.Millisecond):
		}
	}
	return false
}
