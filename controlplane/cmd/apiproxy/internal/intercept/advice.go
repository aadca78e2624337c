package intercept

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/shared/security/origin"
)

const (
	unusedAfter  = 5 * time.Minute
	warnEvery    = time.Minute
	recheckEvery = 2 * time.Second
)

// Check waits for the node, and logs for each provider whether the node accepts its prefix and the token.
// A refusal ends nothing, because an operator can correct the node's configuration at any time.
func (f *Forwarder) Check(ctx context.Context) {
	for _, p := range f.Routes.providers {
		for !f.check(ctx, p.prefix) {
			select {
			case <-ctx.Done():
				return
			case <-time.After(recheckEvery):
			}
		}
	}
}

// check reports whether the node has responded.
func (f *Forwarder) check(ctx context.Context, prefix string) bool {
	refusal, err := f.probe(ctx, prefix)
	switch {
	case err != nil:
		f.warnOfNode(err)
		return false
	case refusal.ErrorType == "malformed":
		f.Log.Printf("%s: the proxy is ready", prefix)
	case refusal.ErrorType == "not_found":
		f.Log.Printf("%s: the proxy has no provider with the prefix /%[1]s; add one, or use a prefix that apiproxy providers lists", prefix)
	case refusal.ErrorType == "unauthorized" && f.Token() == "":
		f.Log.Printf("%s: the proxy needs a caller's token; set --caller-token-file, or let the application send one as its key", prefix)
	case refusal.ErrorType == "unauthorized":
		f.Log.Printf("%s: the proxy refuses the token (%.200q); apiproxy callers add makes a new one", prefix, refusal.Detail)
	case refusal.ErrorType == "forbidden":
		f.Log.Printf("%s: the proxy refuses GET /%[1]s/ (%.200q); if the application gets 403 too, permit its caller and this address", prefix, refusal.Detail)
	default:
		f.Log.Printf("%s: %s does not respond like a node; set --proxy to the port for applications, usually 8080", prefix, f.Node)
	}
	return true
}

// probe sends an invalid request. A node refuses it after checking prefix and token, and before any quota.
func (f *Forwarder) probe(ctx context.Context, prefix string) (refusal problem, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*connectTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, f.Node.String()+"/"+prefix+"/", nil)
	if err != nil {
		return refusal, err
	}
	request.Header.Set("User-Agent", "apiproxy-intercept-check")
	request.Header.Set("X-Proxy-Max-Wait", "check")
	if token := f.Token(); token != "" {
		request.Header.Set("X-Proxy-Token", token)
	}
	response, err := f.proxy.Transport.RoundTrip(request)
	if err != nil {
		return refusal, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode >= 500 {
		return refusal, fmt.Errorf("status %d", response.StatusCode)
	}
	_ = json.NewDecoder(io.LimitReader(response.Body, maxHeaderBytes)).Decode(&refusal) // Another server leaves it empty.
	return refusal, nil
}

// warnf logs each kind of warning about once in warnEvery.
func (f *Forwarder) warnf(format string, args ...any) {
	last, _ := f.warnedAt.Load(format)
	if at, _ := last.(time.Time); time.Since(at) >= warnEvery {
		f.warnedAt.Store(format, time.Now())
		f.Log.Printf(format, args...)
	}
}

func (f *Forwarder) warnOfNode(err error) {
	f.warnf("the proxy at %s is unavailable (%v); start it, or correct --proxy and, for HTTPS, --tls-ca", f.Node, err)
}

// warnOfUnused is the only sign of an application that bypasses the proxy.
func (f *Forwarder) warnOfUnused() {
	for _, p := range f.Routes.providers {
		if !p.used.Load() {
			f.Log.Printf("%s: no request has arrived; check the application's hosts entry, and its NO_PROXY if it has HTTPS_PROXY", p.prefix)
		}
	}
}

// watchConnection notices clients that reject the certificate. Some do so only after the handshake.
func (f *Forwarder) watchConnection(conn net.Conn, state http.ConnState) {
	if state == http.StateNew {
		f.silent.Store(conn, true)
		return
	}
	_, wasSilent := f.silent.LoadAndDelete(conn)
	secure, isTLS := conn.(*tls.Conn)
	if !wasSilent || !isTLS || state != http.StateClosed {
		return
	}
	switch host := origin.Hostname(secure.ConnectionState().ServerName); {
	case slices.Contains(f.Routes.Hosts(), host):
		f.warnf("a client of %s left without a request, and may not trust the certificate; restart it with ca.pem in %s; "+
			"for Java, set %s/PATH/ca.jks; for %s; if the client is a node, remove its hosts entry instead",
			host, strings.Join(BundleVariables, ", "), JavaVariable, MountAdvice)
	case host != "": // A check of the port names no host.
		f.warnf("a client wants %.100q, which is not intercepted; add it as PROVIDER=URL", host)
	}
}

// serverLog leaves out failed handshakes, which watchConnection reports with their remedy.
type serverLog struct{ log *log.Logger }

func (s serverLog) Write(line []byte) (int, error) {
	if !bytes.Contains(line, []byte("TLS handshake error")) {
		s.log.Print(string(line))
	}
	return len(line), nil
}
