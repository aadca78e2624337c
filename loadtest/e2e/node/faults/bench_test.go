package faults

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/testkit/waittest"
)

// bench is a running node.
type bench struct {
	*e2e.Node
	t       *testing.T
	options node.Options
}

// dialFunc opens the node's connections to upstreams.
type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// start runs a node with doc; dial may be nil.
func start(t *testing.T, doc *config.Document, lookup func(string) (string, bool), dial dialFunc) *bench {
	t.Helper()
	b := &bench{t: t}
	b.Node = e2e.StartNode(t, doc, slog.LevelDebug, func(o *node.Options) {
		if o.Lookup = lookup; dial != nil {
			o.Dial = dial
		}
		b.options = *o
	})
	return b
}

// document parses YAML; whatever it leaves out has its default, and there are no
// limits that it does not name.
func document(t *testing.T, yaml string) *config.Document {
	t.Helper()
	if !strings.Contains(yaml, "rate_limit:") {
		yaml = "rate_limit: {}\n" + yaml
	}
	doc, _, err := config.Parse([]byte(yaml))
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

func noKeys(string) (string, bool) { return "", false }

// answer is what a client got on a connection of its own.
type answer struct {
	status int
	header http.Header
	body   string
	cut    bool // the body ended before its framing said so
	failed error
}

// do sends raw bytes and reads one answer.
func (b *bench) do(raw string) answer {
	b.t.Helper()
	c := b.dial()
	defer c.Close()
	if _, err := io.WriteString(c, raw); err != nil {
		return answer{failed: err}
	}
	method, _, _ := strings.Cut(raw, " ")
	return readAnswer(bufio.NewReader(c), method)
}

func (b *bench) dial() net.Conn {
	b.t.Helper()
	c, err := net.Dial("tcp", b.Addr().String())
	if err != nil {
		b.t.Fatal(err)
	}
	_ = c.SetDeadline(time.Now().Add(30 * time.Second))
	return c
}

func readAnswer(r *bufio.Reader, method string) answer {
	resp, err := http.ReadResponse(r, &http.Request{Method: method})
	for err == nil && resp.StatusCode < 200 {
		resp, err = http.ReadResponse(r, &http.Request{Method: method})
	}
	if err != nil {
		return answer{failed: err}
	}
	body, err := io.ReadAll(resp.Body)
	return answer{status: resp.StatusCode, header: resp.Header, body: string(body), cut: err != nil}
}

func (b *bench) get(path string) answer {
	b.t.Helper()
	return b.do("GET " + path + " HTTP/1.1\r\nHost: proxy\r\n\r\n")
}

// line is what these tests read of an access log line.
type line struct {
	Provider  string `json:"provider"`
	Method    string `json:"method"`
	Status    int    `json:"status"`
	Attempts  int    `json:"attempts"`
	ErrorType string `json:"error_type"`
}

// accessLog returns the lines once there are n. A streamed answer is recorded
// after its last byte.
func (b *bench) accessLog(n int) (lines []line) {
	b.t.Helper()
	waittest.Until(b.t, fmt.Sprintf("%d access log lines", n), func() bool {
		lines = nil
		for text := range strings.Lines(b.file("access.log")) {
			var l line
			if !strings.HasSuffix(text, "\n") || json.Unmarshal([]byte(text), &l) != nil {
				return false
			}
			lines = append(lines, l)
		}
		return len(lines) >= n
	})
	if len(lines) != n {
		b.t.Fatalf("%d access log lines, want %d: %+v", len(lines), n, lines)
	}
	return lines
}

func (b *bench) file(name string) string {
	data, err := os.ReadFile(filepath.Join(b.options.LogDir, name))
	if err != nil {
		b.t.Error(err)
	}
	return string(data)
}

// series scrapes the node: name and labels, as written, to value.
func (b *bench) series() map[string]float64 {
	b.t.Helper()
	return e2e.Series(b.t, b.get("/metrics").body)
}

// idle waits until nothing is in use any more: requests, connections, permits.
func (b *bench) idle() {
	b.t.Helper()
	waittest.Until(b.t, "an idle node", func() bool {
		for name, value := range b.series() {
			if value != 0 && (name == "api_proxy_requests_in_flight" ||
				strings.HasPrefix(name, "api_proxy_active_connections") ||
				strings.HasPrefix(name, "api_proxy_circuit_breaker_half_open_slots")) {
				return false
			}
		}
		return true
	})
}
