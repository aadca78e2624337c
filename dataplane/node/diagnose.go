package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/shared/config"
)

// Diagnose tries DNS, TCP and TLS to each provider of the configuration and
// writes what it finds, no request sent. The error counts the providers that
// cannot be reached.
func Diagnose(ctx context.Context, o Options, w io.Writer) error {
	if err := o.validate(); err != nil {
		return err
	}
	doc, _, _, err := o.read()
	if err != nil {
		return err
	}
	failed := 0
	for _, name := range slices.Sorted(maps.Keys(doc.Providers)) {
		fmt.Fprintln(w, name)
		if err := o.diagnose(ctx, doc.Providers[name], upstream.NewRoute(doc, name, o.Lookup, nil), w); err != nil {
			fmt.Fprintln(w, "  FAILED:", err)
			failed++
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d providers cannot be reached from here", failed, len(doc.Providers))
	}
	return nil
}

// diagnose stops at the first step that fails: the later ones need it.
func (o *Options) diagnose(ctx context.Context, p config.Provider, route upstream.Route, w io.Writer) error {
	target, err := upstream.ParseTarget(p.Upstream)
	if err != nil {
		return err
	}
	target.Route = route
	addr, proxied, err := target.FirstHop()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(p.Timeout.Connect))
	defer cancel()
	host, _, _ := net.SplitHostPort(addr)
	begin := time.Now()
	took := func() time.Duration { return time.Since(begin).Round(time.Millisecond) }

	if proxied {
		fmt.Fprintf(w, "  via  the egress proxy at %s\n", addr)
	}
	addrs, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return target.FirstHopError(fmt.Errorf("dns: %w; check the name and this machine's resolver", err))
	}
	fmt.Fprintf(w, "  dns  %s is %s (%v)\n", host, strings.Join(addrs, ", "), took())

	conn, err := o.Dial(ctx, "tcp", addr)
	if err != nil {
		return target.FirstHopError(fmt.Errorf("tcp: %w; check the route and the firewalls", err))
	}
	defer func() { _ = conn.Close() }()
	fmt.Fprintf(w, "  tcp  connected to %s (%v)\n", conn.RemoteAddr(), took())
	if proxied {
		if err := target.Tunnel(ctx, conn); err != nil {
			return err
		}
		fmt.Fprintf(w, "  via  the egress proxy has opened a tunnel to %s (%v)\n", target.Addr, took())
	}
	if target.Scheme != "https" {
		fmt.Fprintln(w, "  tls  none: the upstream is plain http")
		return reportMisdirection(w, target, conn.RemoteAddr(), nil)
	}
	settings, err := target.TLSConfig()
	if err != nil {
		return err
	}
	secure := tls.Client(conn, settings)
	if err := secure.HandshakeContext(ctx); err != nil {
		return target.DirectError(conn.RemoteAddr(), fmt.Errorf("tls: %w; check the clock, the root certificates and any TLS-intercepting proxy", err))
	}
	// TLS 1.3 refuses a client only after the handshake, one round trip later.
	_ = conn.SetReadDeadline(time.Now().Add(took() + 200*time.Millisecond))
	if _, err := secure.Read(make([]byte, 1)); upstream.Classify(err, true) == outcome.AttemptSSLError {
		return fmt.Errorf("tls: %w; check tls.cert_file and tls.key_file of the provider", err)
	}
	state := secure.ConnectionState()
	fmt.Fprintf(w, "  tls  %s, certificate valid until %s (%v)\n",
		tls.VersionName(state.Version), state.PeerCertificates[0].NotAfter.Format(time.DateOnly), took())
	return reportMisdirection(w, target, conn.RemoteAddr(), state.PeerCertificates)
}

// reportMisdirection checks a connection that works, as one to intercept does if the node trusts ca.pem.
func reportMisdirection(w io.Writer, target upstream.Target, peer net.Addr, chain []*x509.Certificate) error {
	detail, isCertain := target.Misdirection(peer, chain)
	if isCertain {
		return errors.New(detail)
	}
	if detail != "" {
		fmt.Fprintln(w, "  WARNING:", detail)
	}
	return nil
}
