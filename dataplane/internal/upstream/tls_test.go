package upstream

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/sys/clock/clocktest"
	"apiproxy.internal/shared/testkit/certtest"
)

var secure = Target{Scheme: "https", Host: "api.test", Addr: "api.test:443"}

// authority issues certificates.
type authority struct{ cert *tls.Certificate }

func newAuthority() *authority { return &authority{certtest.Authority()} }

func (a *authority) issue(what x509.Certificate) tls.Certificate { return certtest.Issue(what, a.cert) }

func (a *authority) pool(addr string) *Pool {
	p := newPool(secure, dialTo(addr))
	p.tls.RootCAs = x509.NewCertPool()
	p.tls.RootCAs.AddCert(a.cert.Leaf)
	return p
}

// handshake serves one TLS connection with cert and then answers a line.
func handshake(config *tls.Config) func(net.Conn) {
	return func(c net.Conn) {
		s := tls.Server(c, config)
		if s.Handshake() == nil {
			_, _ = s.Read(make([]byte, 6))
			_, _ = s.Write([]byte("hello\n"))
		}
	}
}

func TestOutcomesOfTLS(t *testing.T) {
	ca := newAuthority()
	leaf := func(signer *authority, name string, notAfter time.Time) *tls.Config {
		cert := signer.issue(x509.Certificate{DNSNames: []string{name}, NotAfter: notAfter})
		return &tls.Config{Certificates: []tls.Certificate{cert}}
	}
	good := leaf(ca, "api.test", time.Time{})
	old := good.Clone()
	old.MaxVersion = tls.VersionTLS11
	other := good.Clone()
	other.NextProtos = []string{"spdy"}
	mutual := good.Clone()
	mutual.ClientAuth = tls.RequireAnyClientCert

	for name, row := range map[string]struct {
		serve func(net.Conn)
		want  outcome.AttemptOutcome
	}{
		"a valid certificate":        {handshake(good), outcome.AttemptSuccess},
		"for another name":           {handshake(leaf(ca, "other.test", time.Time{})), outcome.AttemptSSLError},
		"signed by itself":           {handshake(leaf(&authority{}, "api.test", time.Time{})), outcome.AttemptSSLError},
		"by an unknown authority":    {handshake(leaf(newAuthority(), "api.test", time.Time{})), outcome.AttemptSSLError},
		"expired":                    {handshake(leaf(ca, "api.test", time.Now().Add(-time.Hour))), outcome.AttemptSSLError},
		"TLS 1.1":                    {handshake(old), outcome.AttemptSSLError},
		"no common protocol":         {handshake(other), outcome.AttemptSSLError},
		"wants a client certificate": {handshake(mutual), outcome.AttemptSSLError}, // an alert after the handshake
		"plain HTTP": {func(c net.Conn) {
			_, _ = c.Write([]byte("HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n"))
		}, outcome.AttemptSSLError},
		"closes in the handshake": {func(c net.Conn) { _, _ = c.Read(make([]byte, 1<<10)); _ = c.Close() }, outcome.AttemptSSLError},
		"hangs in the handshake":  {func(net.Conn) {}, outcome.AttemptTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			timeouts := patient
			if row.want == outcome.AttemptTimeout {
				timeouts.Connect = 20 * time.Millisecond
			}
			p := ca.pool(listen(t, row.serve))
			if got := exchange(p, timeouts); got != row.want {
				t.Errorf("outcome %s, want %s", got, row.want)
			}
			if p.Active() != 0 {
				t.Error("the connection counts as active for ever")
			}
		})
	}
}

func TestAliveOnTLS(t *testing.T) {
	ca := newAuthority()
	config := &tls.Config{
		Certificates:                []tls.Certificate{ca.issue(x509.Certificate{DNSNames: []string{"api.test"}})},
		DynamicRecordSizingDisabled: true, // one write, one record
	}
	for name, row := range map[string]struct {
		behind string          // what follows the answer in its record
		act    func(*tls.Conn) // what the upstream does afterwards
		alive  bool
	}{
		"nothing happens":       {alive: true},
		"close_notify":          {act: func(c *tls.Conn) { _ = c.CloseWrite() }},
		"closed without notice": {act: func(c *tls.Conn) { _ = c.NetConn().Close() }},
		"unasked bytes":         {act: func(c *tls.Conn) { _, _ = c.Write([]byte("HTTP/1.1 200 OK\r\n")) }},
		// These are decrypted already and lie in neither the socket nor R.
		"unasked bytes in the record of the answer": {behind: "HTTP/1.1 200 OK\r\n"},
	} {
		t.Run(name, func(t *testing.T) {
			peers := make(chan *tls.Conn, 2)
			p := ca.pool(listen(t, func(c net.Conn) {
				s := tls.Server(c, config)
				if s.Handshake() == nil {
					_, _ = s.Read(make([]byte, 1))
				}
				peers <- s
			}))
			defer p.Close()
			c := get(t, p)
			defer func() { c.Release(false) }()
			_, _ = c.Write([]byte{'?'})
			peer := <-peers
			const size = 8 << 10 // more than R's buffer, less than a record
			_, _ = peer.Write(append(make([]byte, size), row.behind...))
			if _, err := io.ReadFull(c.R, make([]byte, size)); err != nil {
				t.Fatal(err)
			}
			c.Release(true)
			if row.act != nil {
				row.act(peer)
				waitReadable(t, c)
			}
			if c = get(t, p); c.Reused() != row.alive {
				t.Fatalf("reused: %v, want %v", c.Reused(), row.alive)
			}
			if row.alive { // and it must still work
				go func() { _, _ = peer.Write([]byte{'!'}) }()
				if b, err := c.R.ReadByte(); b != '!' || err != nil {
					t.Errorf("read %q, %v on the connection used again", b, err)
				}
			}
		})
	}
}

// atOnce keeps what is written while it holds.
type atOnce struct {
	net.Conn
	holds bool
	held  []byte
}

func (c *atOnce) Write(p []byte) (int, error) {
	if c.holds {
		c.held = append(c.held, p...)
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// Each read that is passed on costs a system call, so records that came together are read
// together.
func TestRecordsAreReadTogether(t *testing.T) {
	ca := newAuthority()
	config := &tls.Config{Certificates: []tls.Certificate{ca.issue(x509.Certificate{DNSNames: []string{"api.test"}})}}
	p := ca.pool(listen(t, func(c net.Conn) {
		below := &atOnce{Conn: c}
		s := tls.Server(below, config)
		_ = s.Handshake()
		below.holds = true
		for _, record := range []string{"one ", "two ", "three"} {
			_, _ = s.Write([]byte(record))
		}
		_, _ = c.Write(below.held)
	}))
	defer p.Close()
	c := get(t, p)
	defer c.Release(false)
	if _, err := c.R.Peek(1); err != nil {
		t.Fatal(err)
	}
	if got, _ := c.R.Peek(c.R.Buffered()); string(got) != "one two three" {
		t.Errorf("read %q at once", got)
	}
}

// A body that ends with its connection is complete only if the upstream says so
// (RFC 9112 §9.8); anybody on the way can end the connection.
func TestEndOfTLS(t *testing.T) {
	ca := newAuthority()
	config := &tls.Config{Certificates: []tls.Certificate{ca.issue(x509.Certificate{DNSNames: []string{"api.test"}})}}
	for name, row := range map[string]struct {
		end  func(*tls.Conn) error
		want error
	}{
		"close_notify":          {(*tls.Conn).Close, nil},
		"closed without notice": {func(c *tls.Conn) error { return c.NetConn().Close() }, errAbrupt},
	} {
		t.Run(name, func(t *testing.T) {
			p := ca.pool(listen(t, func(c net.Conn) {
				s := tls.Server(c, config)
				_, _ = s.Write([]byte("all"))
				_ = row.end(s)
			}))
			c := get(t, p)
			defer c.Release(false)
			if body, err := io.ReadAll(c.R); string(body) != "all" || !errors.Is(err, row.want) {
				t.Errorf("read %q, %v; want %v", body, err, row.want)
			}
		})
	}
}

// Rare requests cost no handshakes: at one a minute there is a new connection only when
// the old one has reached its age, and that resumes the session.
func TestHandshakesAreRare(t *testing.T) {
	clocktest.Virtual(t, func(t *testing.T) {
		ca := newAuthority()
		config := &tls.Config{Certificates: []tls.Certificate{ca.issue(x509.Certificate{DNSNames: []string{"api.test"}})}}
		var full, resumed int
		p := ca.pool("")
		provider := newMemoryUpstream(t)
		p.dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
			ours, err := provider.dial(ctx, network, plain.Addr)
			if err != nil {
				return nil, err
			}
			theirs := provider.peers[len(provider.peers)-1]
			go func() {
				s := tls.Server(theirs, config)
				defer func() { _ = s.Close() }()
				if err := s.Handshake(); err != nil {
					t.Error(err)
				}
				if s.ConnectionState().DidResume {
					resumed++
				} else {
					full++
				}
				_, _ = io.Copy(s, s)
			}()
			return ours, nil
		}
		const minutes = 60
		for minute := range minutes {
			c := get(t, p)
			_, _ = c.Write([]byte{'?'})
			if _, err := c.R.ReadByte(); err != nil {
				t.Fatal(err)
			}
			if c.Release(true); minute == 2 && full+resumed != 1 {
				t.Errorf("%d handshakes in the first two minutes, want 1", full+resumed)
			}
			for range 60 {
				time.Sleep(time.Second) // virtual
				p.Sweep(time.Now())
			}
		}
		if most := int(minutes * time.Minute / maxAge); full != 1 || resumed > most {
			t.Errorf("%d full and %d resumed handshakes in an hour, want 1 and at most %d", full, resumed, most)
		}
		p.Close()
	})
}

// A second connection resumes the session of the first.
func TestSessionsAreResumed(t *testing.T) {
	ca := newAuthority()
	config := &tls.Config{Certificates: []tls.Certificate{
		ca.issue(x509.Certificate{DNSNames: []string{"api.test"}}),
	}}
	p := ca.pool(listen(t, handshake(config)))
	defer p.Close()
	for n := range 2 {
		c, err := p.Get(patient, time.Time{}, true)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = c.Write([]byte("hello\n"))
		_, _ = c.R.ReadString('\n')
		if resumed := c.raw.(*tls.Conn).ConnectionState().DidResume; resumed != (n > 0) {
			t.Errorf("connection %d: resumed = %v", n+1, resumed)
		}
		c.Release(false)
	}
}

// The handshake counts as connecting, so the connect timeout covers it, whatever
// the dialler took.
func TestConnectTimeoutCoversTheHandshake(t *testing.T) {
	addr := listen(t, func(net.Conn) {})
	p := newPool(secure, func(ctx context.Context, network, _ string) (net.Conn, error) {
		c, err := dialTo(addr)(ctx, network, "")
		<-ctx.Done() // all of the time is gone
		return c, err
	})
	_, err := p.Get(Timeouts{Connect: time.Millisecond}, time.Time{}, false)
	if got := Classify(err, false); got != outcome.AttemptTimeout {
		t.Errorf("outcome %s (%v), want timeout", got, err)
	}
}
