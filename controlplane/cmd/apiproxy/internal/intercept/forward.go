package intercept

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"time"

	"apiproxy.internal/shared/security/origin"
)

const (
	maxHeaderBytes = 64 << 10
	headerTimeout  = 30 * time.Second
	idleTimeout    = 5 * time.Minute
	connectTimeout = 5 * time.Second
	drainTimeout   = 30 * time.Second
)

// Options configure a Forwarder.
type Options struct {
	Routes  *Routes
	Node    *url.URL
	NodeTLS *tls.Config
	Token   func() string // the caller's current token, which may be empty
	Log     *log.Logger
}

// Forwarder sends requests for providers' hosts to a node.
type Forwarder struct {
	Options
	proxy    httputil.ReverseProxy
	warnedAt sync.Map // from the format of a warning to its last time.Time
	silent   sync.Map // the connections that have sent no request yet
}

// NewForwarder returns a Forwarder that is ready to Serve.
func NewForwarder(o Options) *Forwarder {
	f := &Forwarder{Options: o}
	f.proxy = httputil.ReverseProxy{
		Rewrite: f.rewrite, ErrorHandler: f.nodeFailed, ErrorLog: o.Log, BufferPool: &buffers{},
		Transport: &http.Transport{
			DialContext:     (&net.Dialer{Timeout: connectTimeout}).DialContext,
			TLSClientConfig: o.NodeTLS, TLSHandshakeTimeout: connectTimeout,
			DisableCompression: true, MaxIdleConnsPerHost: 256,
			IdleConnTimeout: 3 * time.Second, // below a node's --drain-delay, as in the balancer
		},
	}
	return f
}

// Serve accepts connections until ctx ends, and then lets requests finish.
func (f *Forwarder) Serve(ctx context.Context, listener net.Listener, cert tls.Certificate) error {
	var protocols http.Protocols // only HTTP/1.1, as at a node
	protocols.SetHTTP1(true)
	server := &http.Server{
		Handler: f, Protocols: &protocols,
		TLSConfig:      &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS12},
		MaxHeaderBytes: maxHeaderBytes, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout,
		ConnState: f.watchConnection, ErrorLog: log.New(serverLog{f.Log}, "", 0),
	}
	defer time.AfterFunc(unusedAfter, f.warnOfUnused).Stop()
	failed := make(chan error, 1)
	go func() { failed <- server.ServeTLS(listener, "", "") }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	drain, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	return server.Shutdown(drain)
}

func (f *Forwarder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p, _, _ := f.Routes.resolve(r)
	switch {
	case p == nil && r.URL.Path == "/health": // The files exist, so the application may start.
	case p == nil, r.Method == http.MethodConnect:
		writeProblem(w, http.StatusMisdirectedRequest, "not_found", "no intercepted provider has this URL; add it to apiproxy intercept as PROVIDER=URL")
	default:
		p.used.Store(true)
		f.proxy.ServeHTTP(w, r)
	}
}

func (f *Forwarder) rewrite(r *httputil.ProxyRequest) {
	p, path, pathKey := f.Routes.resolve(r.In)
	r.Out.URL = &url.URL{Scheme: f.Node.Scheme, Host: f.Node.Host, Opaque: path, RawQuery: r.In.URL.RawQuery}
	// The provider's Host would fail the node's check for DNS rebinding, and mislead an ingress.
	r.Out.Host = ""
	r.Out.Header.Set("X-Forwarded-Origin", "https://"+r.In.Host)
	if origin.IsOwn(r.In.Header.Get("Origin"), r.In.Host) {
		r.Out.Header.Del("Origin")
	}
	keys := append(p.takeKeys(r.Out), pathKey)
	if token := cmp.Or(f.Token(), callerToken.FindString(strings.Join(keys, " "))); token != "" {
		r.Out.Header.Set("X-Proxy-Token", token)
	}
}

func (f *Forwarder) nodeFailed(w http.ResponseWriter, r *http.Request, err error) {
	if r.Context().Err() == nil {
		f.warnOfNode(err)
	}
	w.Header().Set("Retry-After", "1")
	writeProblem(w, http.StatusBadGateway, "connect_failure", "apiproxy intercept got no response from the proxy; check that a node runs at its --proxy")
}

// problem is a problem document (RFC 9457), as nodes write it.
type problem struct {
	Type      string `json:"type"`
	Title     string `json:"title"`
	Status    int    `json:"status"`
	Detail    string `json:"detail"`
	ErrorType string `json:"error_type"`
}

func writeProblem(w http.ResponseWriter, status int, errorType, detail string) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(problem{"docs/errors.md#" + errorType, http.StatusText(status), status, detail, errorType})
}

// buffers saves an allocation of 32 KiB for each response.
type buffers struct{ pool sync.Pool }

type buffer = [32 << 10]byte

func (b *buffers) Put(used []byte) { b.pool.Put((*buffer)(used)) }

func (b *buffers) Get() []byte {
	if free, ok := b.pool.Get().(*buffer); ok {
		return free[:]
	}
	return new(buffer)[:]
}
