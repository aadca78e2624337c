// Package hostile is what strangers may send to a node: a permanent corpus of
// raw requests, mutations of it, and clients that are slow, silent or many. A
// real node stands between them and an origin that records every byte; an
// oracle that shares no code with the node says what the origin may see.
package hostile

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }

// patience is how long a test waits for what should come at once.
const patience = e2e.Patience

// credential is the key that the node adds to what it sends upstream.
const credential = "canary-key-1234"

// bench is a node and the origin behind it.
type bench struct {
	*e2e.Node
	tb     testing.TB
	origin *origin
}

// start runs a node whose provider "api" is the origin; more holds sections of
// the configuration.
func start(tb testing.TB, more string) *bench {
	tb.Helper()
	b := &bench{tb: tb, origin: newOrigin(tb)}
	if !strings.Contains(more, "rate_limit:") {
		more += "\nrate_limit: {}"
	}
	if !strings.Contains(more, "proxy:") { // A request that names another client is not local.
		more += "\nproxy: {unknown_callers: allow}"
	}
	doc := e2e.Document(tb, more+`
circuit_breaker: {failure_threshold: 1000000}
providers:
  api:
    prefix: /api/
    upstream: "http://`+b.origin.addr()+`/base"
    auth: {type: header, header: x-key, value_env: KEY}
    retry: {times: 0}
`)
	b.Node = e2e.StartNode(tb, doc, slog.LevelInfo, func(o *node.Options) {
		o.DrainTimeout = time.Second
		o.RefuseWebPages = false // The corpus shows that a foreign Origin is not forwarded.
		o.Lookup = func(name string) (string, bool) { return credential, name == "KEY" }
	})
	tb.Cleanup(func() {
		b.Stop()
		if log := b.Log.String(); strings.Contains(log, "bug in the proxy") || strings.Contains(log, "panic") {
			tb.Errorf("a request failed by a bug: %s", log)
		}
	})
	return b
}

func (b *bench) dial() *net.TCPConn {
	c, err := net.Dial("tcp", b.Addr().String())
	if err != nil {
		b.tb.Fatal(err)
	}
	_ = c.SetDeadline(time.Now().Add(patience))
	return c.(*net.TCPConn)
}

// send writes pieces on a new connection, says that no more will come if done,
// and reads to the end. Failures to write are the node's right: it may close
// before it has read everything. ended tells an end from silence.
func (b *bench) send(done bool, pieces ...[]byte) (got []byte, ended bool) {
	c := b.dial()
	defer c.Close()
	written := make(chan struct{})
	go func() {
		defer close(written)
		for _, p := range pieces {
			if _, err := c.Write(p); err != nil {
				return
			}
		}
		if done {
			_ = c.CloseWrite()
		}
	}()
	got, err := io.ReadAll(c)
	_ = c.Close()
	<-written
	return got, err == nil || errors.Is(err, syscall.ECONNRESET)
}

// get asks for path on a connection of its own and returns the whole answer.
func (b *bench) get(path, fields string) string {
	b.tb.Helper()
	got, _ := b.send(false, []byte("GET "+path+" HTTP/1.1\r\nHost: proxy\r\nConnection: close\r\n"+fields+"\r\n"))
	return string(got)
}

// status is that of an answer; 0 for none.
func status(answer string) int {
	if len(answer) < len("HTTP/1.1 200") || !strings.HasPrefix(answer, "HTTP/1.1 ") {
		return 0
	}
	n, _ := strconv.Atoi(answer[9:12])
	return n
}

// line is what the suite reads of an access log line.
type line struct {
	RequestID string `json:"request_id"`
	Method    string
	Path      string
	Status    int
	BytesIn   int64  `json:"bytes_in"`
	ClientIP  string `json:"client_ip"`
	ErrorType string `json:"error_type"`
}

// accessLog stops the node and returns its lines.
func (b *bench) accessLog() (lines []line) {
	b.tb.Helper()
	b.Stop()
	data, err := os.ReadFile(filepath.Join(b.Dir, "access.log"))
	if err != nil {
		b.tb.Fatal(err)
	}
	if bytes.Contains(data, []byte(credential)) {
		b.tb.Error("the access log holds the key")
	}
	for text := range strings.Lines(string(data)) {
		var l line
		if err := json.Unmarshal([]byte(text), &l); err != nil {
			b.tb.Fatalf("%v in the line %s", err, text)
		}
		lines = append(lines, l)
	}
	return lines
}

// metric sums the series of that name whose labels contain all of the given.
func (b *bench) metric(name string, labels ...string) (sum int) {
	b.tb.Helper()
	_, page, _ := strings.Cut(b.get("/metrics", ""), "\r\n\r\n")
series:
	for series, value := range e2e.Series(b.tb, page) {
		if found, _, _ := strings.Cut(series, "{"); found != name {
			continue
		}
		for _, l := range labels {
			if !strings.Contains(series, l) {
				continue series
			}
		}
		sum += int(value)
	}
	return sum
}

// eventually waits until ok; a failure shows what the node says of itself.
func (b *bench) eventually(what string, ok func() bool) {
	b.tb.Helper()
	e2e.Eventually(b.tb, what, ok, func() string { return b.get("/status?format=json", "") })
}
