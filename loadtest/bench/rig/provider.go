//go:build alone && linux

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"apiproxy.internal/shared/testkit/certtest"
)

// A provider responds like CoinGecko, Zerion and Alchemy, over TLS 1.3. It never closes an idle connection.
type provider struct {
	origin    string
	documents sync.Map // by path

	mu       sync.Mutex
	arrivals map[string][]arrival // by subject: a path, the data of a call, or a coin
}

// An arrival is a request that reached the provider.
type arrival struct {
	connected time.Time // when its connection was accepted
	ids       int       // how many coins it requested
}

// lostResponse ends a transaction after which the provider hangs up without responding.
const lostResponse = "dead"

type connectedKey struct{}

func newProvider(addr string, cert tls.Certificate) (*provider, error) {
	listener, err := tls.Listen("tcp", addr, &tls.Config{
		Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS13, DynamicRecordSizingDisabled: true})
	if err != nil {
		return nil, err
	}
	p := &provider{origin: "https://" + addr, arrivals: map[string][]arrival{}}
	server := &http.Server{Handler: p, ReadHeaderTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0),
		ConnContext: func(ctx context.Context, _ net.Conn) context.Context {
			return context.WithValue(ctx, connectedKey{}, time.Now())
		}}
	go func() { log.Fatal(server.Serve(listener)) }()
	return p, nil
}

func newCertificate(file string) (tls.Certificate, error) {
	cert := certtest.Issue(x509.Certificate{
		Subject: pkix.Name{CommonName: "localhost"}, DNSNames: []string{"localhost"}, IPAddresses: certtest.Loopback,
		IsCA: true, BasicConstraintsValid: true}, nil)
	text, _ := certtest.PEM(cert)
	return cert, os.WriteFile(file, text, 0o600)
}

// publish compresses a new document now, so that serving it costs no time during a measurement.
func (p *provider) publish(path, query string, linked bool, size int) *document {
	d := &document{path: path, query: query, linked: linked, data: positions(path, size)}
	d.packed = pack(d.text(p.origin))
	p.documents.Store(path, d.packed)
	return d
}

func (p *provider) note(r *http.Request, subjects ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range subjects {
		p.arrivals[s] = append(p.arrivals[s], arrival{r.Context().Value(connectedKey{}).(time.Time), len(subjects)})
	}
}

// takeArrivals returns what has arrived since it was last called.
func (p *provider) takeArrivals() map[string][]arrival {
	p.mu.Lock()
	defer p.mu.Unlock()
	taken := p.arrivals
	p.arrivals = map[string][]arrival{}
	return taken
}

// usualFields are what a provider behind a CDN sends. A proxy pays for each.
var usualFields = map[string]string{
	"Access-Control-Allow-Origin": "*",
	"Cf-Cache-Status":             "DYNAMIC",
	"Cf-Ray":                      "8f1c2d3e4f5a6b7c-FRA",
	"Content-Type":                "application/json; charset=utf-8",
	"Referrer-Policy":             "strict-origin-when-cross-origin",
	"Server":                      "cloudflare",
	"Strict-Transport-Security":   "max-age=15724800; includeSubdomains",
	"Vary":                        "Accept-Encoding",
	"X-Content-Type-Options":      "nosniff",
	"X-Frame-Options":             "SAMEORIGIN",
	"X-Request-Id":                "0b0e7a52-63b5-4f0e-9d0c-0e6a3c1d2f11",
}

func (p *provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	for name, value := range usualFields {
		w.Header().Set(name, value)
	}
	if r.Method == http.MethodPost {
		p.serveCall(w, r)
		return
	}
	packed, found := p.documents.Load(r.URL.Path)
	if found {
		p.note(r, r.URL.Path)
	} else if r.URL.Path == pricePath {
		ids := strings.Split(r.URL.Query().Get("ids"), ",")
		p.note(r, ids...)
		members := make([]string, len(ids))
		for i, id := range ids {
			members[i] = strconv.Quote(id) + ":" + price(id)
		}
		packed = pack([]byte("{" + strings.Join(members, ",") + "}"))
	}
	if packed == nil || !strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		http.Error(w, "no such path, or the request does not accept gzip", http.StatusBadRequest)
		return
	}
	if strings.HasPrefix(r.URL.Path, "/api/v3/") { // Zerion states no lifetime.
		w.Header().Set("Cache-Control", "max-age=600, public, must-revalidate, s-maxage=600")
		w.Header().Set("Etag", `W/"5d41402abc4b2a76b9719d911017c592"`)
	}
	w.Header().Set("Content-Encoding", "gzip")
	w.Header().Set("Transfer-Encoding", "chunked")
	_, _ = w.Write(packed.([]byte))
}

func (p *provider) serveCall(w http.ResponseWriter, r *http.Request) {
	var call struct {
		ID     json.RawMessage
		Method string
		Params [1]any
	}
	if err := json.NewDecoder(r.Body).Decode(&call); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	param, _ := call.Params[0].(string)
	if object, ok := call.Params[0].(map[string]any); ok {
		param, _ = object["data"].(string)
	}
	var result any
	switch call.Method {
	case "eth_call", "eth_sendRawTransaction":
		p.note(r, param)
		if strings.HasSuffix(param, lostResponse) {
			panic(http.ErrAbortHandler)
		}
		result = callResult(param)
	case "eth_chainId":
		result = "0x1"
	case "eth_blockNumber":
		result = block("latest")["number"]
	case "eth_getBlockByNumber":
		result = block(param)
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"jsonrpc": "2.0", "id": call.ID, "result": result})
}

// block returns a header of a chain that has grown by one block every 12 s since 1970.
func block(tag string) map[string]any {
	n, err := strconv.ParseInt(tag, 0, 64)
	if err != nil {
		n = time.Now().Unix() / 12
		if tag != "latest" {
			n -= 64
		}
	}
	return map[string]any{"number": fmt.Sprintf("%#x", n), "timestamp": fmt.Sprintf("%#x", n*12),
		"hash": fmt.Sprintf("0x%064x", n), "parentHash": fmt.Sprintf("0x%064x", n-1), "transactions": []string{}}
}
