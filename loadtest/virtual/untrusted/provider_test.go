package untrusted

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/websocket"
)

// A provider reads requests as leniently as real servers do. Like go-ethereum, it executes calls under
// any HTTP method, and takes the last of repeated members, in any case. Like a server in JavaScript, it
// respells ids. Errors overtake results.
type provider struct {
	mu       sync.Mutex
	received []request
	// executed has the method of each call, the path of each REST route, and the parameters of the rest.
	executed []string

	splitsAtSemicolons bool
}

func (p *provider) execute(action string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.executed = append(p.executed, action)
}

func (p *provider) history() (received []request, executed []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.received), slices.Clone(p.executed)
}

var restRoute = regexp.MustCompile(`/(rest|nft|data|v0)/[^;]*`)

func (p *provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if websocket.IsWebSocketUpgrade(r) {
		p.serveSocket(w, r)
		return
	}
	raw, err := io.ReadAll(r.Body)
	if err != nil && !json.Valid(raw) { // A decoder does not wait for the end of the body.
		return
	}
	p.mu.Lock()
	p.received = append(p.received, req(r.Method, r.RequestURI, string(raw)))
	p.mu.Unlock()
	if unpacked, err := gzip.NewReader(strings.NewReader(string(raw))); err == nil {
		raw, _ = io.ReadAll(unpacked)
	}
	w.Header().Set("Content-Type", "application/json")
	if !strings.HasSuffix(r.URL.Path, "/cached") {
		w.Header().Set("Cache-Control", "no-store")
	}
	w.Header().Set("X-Proxy-Generated", "response")
	if r.URL.Path == "/paid" {
		w.WriteHeader(http.StatusPaymentRequired)
	}
	if route := restRoute.FindString(strings.ToLower(r.URL.Path)); route != "" {
		p.execute(route)
	} else if response := p.serveCalls(raw); response != "" {
		io.WriteString(w, response)
		return
	} else {
		p.execute(p.parameters(r, string(raw)))
	}
	fmt.Fprintf(w, `{"data":%q,"next":%q}`, strings.Repeat("x", 5000), "https://provider.example"+r.RequestURI)
}

// parameters are decoded, with a line break before and after each.
func (p *provider) parameters(r *http.Request, body string) string {
	query := r.URL.RawQuery
	if r.Header.Get("Content-Type") == urlEncoded {
		query += "&" + body
	}
	if p.splitsAtSemicolons {
		query = strings.ReplaceAll(query, ";", "&")
	}
	lines, _ := url.QueryUnescape(strings.ReplaceAll(query, "&", "\n"))
	return "\n" + lines + "\n"
}

// serveCalls returns nothing for a body without calls. A method that begins with "no_" is unknown.
func (p *provider) serveCalls(body []byte) string {
	calls := make([]struct {
		ID     any
		Method string
	}, 1)
	isBatch := json.Unmarshal(body, &calls[0]) != nil && json.Unmarshal(body, &calls) == nil
	var failures, results []string
	for _, c := range calls {
		if c.ID == 0.0 { // JavaScript writes -0 without its sign.
			c.ID = 0
		}
		id, _ := json.Marshal(c.ID)
		head := `{"jsonrpc":"2.0","id":` + string(id)
		switch {
		case c.Method == "":
		case c.Method == "throttled":
			failures = append(failures, head+`,"error":{"code":429,"message":"too fast"}}`)
		case strings.HasPrefix(c.Method, "no_"):
			failures = append(failures, head+`,"error":{"code":-32601,"message":"unknown method"}}`)
		default:
			p.execute(c.Method)
			results = append(results, head+`,"result":"0x1"}`)
		}
	}
	responses := strings.Join(append(failures, results...), ",")
	if isBatch && responses != "" {
		return batch(responses)
	}
	return responses
}

func (p *provider) serveSocket(w http.ResponseWriter, r *http.Request) {
	c, err := new(websocket.Upgrader).Upgrade(w, r, nil)
	if err != nil {
		return
	}
	defer c.Close()
	var writing sync.Mutex
	for {
		_, message, err := c.ReadMessage()
		if err != nil {
			return
		}
		response, delay := p.serveCalls(message), 5*time.Millisecond
		if strings.Contains(response, `"result"`) {
			delay *= 10
		}
		time.AfterFunc(delay, func() {
			writing.Lock()
			defer writing.Unlock()
			c.WriteMessage(websocket.TextMessage, []byte(response))
		})
	}
}

const urlEncoded = "application/x-www-form-urlencoded"

func compressed(method, target, body string) request {
	var packed strings.Builder
	w, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression) // The default level leaves a short text readable.
	io.WriteString(w, body)
	w.Close()
	return req(method, target, packed.String(), "Content-Encoding", "gzip")
}
