package bus

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"time"

	"github.com/nats-io/nats.go"
)

// checkSecretEvery is how often a connection compares its secret with the current one.
const checkSecretEvery = time.Second

// loginOptions make each attempt to connect use the current secret.
func (b *Bus) loginOptions() []nats.Option {
	o := b.options
	options := []nats.Option{
		nats.Timeout(o.patience),
		nats.SetCustomDialer(b.dialer),
		nats.SkipHostLookup(), // The dialer resolves names, within its timeout.
		nats.UserInfoHandler(func() (string, string) { return o.Node, b.key.Load().Secret() }),
	}
	derived := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: x509.NewCertPool()} // It trusts nobody yet.
	// The library dials, copies the TLS settings and asks for the password in one goroutine.
	// Deriving before the dial keeps that time out of the server's handshake timeout.
	b.dialer.prepare = func() {
		key := o.Key()
		b.key.Store(key)
		if o.Secure && o.TLS == nil {
			own := key.TLS()
			derived.ServerName, derived.RootCAs = own.ServerName, own.RootCAs
		}
	}
	switch {
	case o.TLS != nil:
		options = append(options, nats.Secure(o.TLS))
	case o.Secure:
		options = append(options, nats.Secure(derived))
	}
	if o.Authorities != nil && o.Authorities() != nil {
		options = append(options, nats.ClientTLSConfig(nil, func() (*x509.CertPool, error) { return o.Authorities(), nil }))
	}
	return options
}

// followSecret reconnects with a replaced secret, until ctx ends. The server may get the secret
// later than this node, so the connection is kept until a trial login has succeeded.
func (b *Bus) followSecret(ctx context.Context) {
	ticker := time.NewTicker(checkSecretEvery)
	defer ticker.Stop()
	outdated := func() bool { return b.up.Load() && b.key.Load() != b.options.Key() }
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if !outdated() {
			continue
		}
		err := tryLogin(ctx, b.options)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			b.options.Trouble("the new NATS secret is not accepted yet; keeping the connection with the previous one", plain(err))
		case outdated():
			_ = b.conn().ForceReconnect() // It fails only if the connection has closed.
		}
	}
}

// tryLogin opens and closes a separate connection.
func tryLogin(ctx context.Context, o Options) error {
	trial := New(o)
	trial.dialer.begun.Store(true)
	defer trial.dialer.abort()
	detach := context.AfterFunc(ctx, trial.dialer.abort)
	defer detach()
	nc, err := nats.Connect(o.URL, append(trial.loginOptions(), nats.Name("trial "+o.Node), nats.NoReconnect())...)
	if err == nil {
		nc.Close()
	}
	return err
}

// stamp marks a configuration as received from a verified server. It is empty without Secure.
func (b *Bus) stamp() string {
	if key := b.key.Load(); b.options.Secure && key.Secret() != "" {
		return key.Stamp()
	}
	return ""
}
