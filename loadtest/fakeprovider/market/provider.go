package market

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Plan says how often a plan's data is updated.
type Plan struct {
	Prices, CoinList time.Duration
}

// The free plan and the paid ones.
var (
	Demo = Plan{Prices: time.Minute, CoinList: 30 * time.Minute}
	Paid = Plan{Prices: 20 * time.Second, CoinList: 5 * time.Minute}
)

// Lifetime is how long the edge cache keeps a response. The minute of other routes is an assumption.
func (p Plan) Lifetime(q Query) time.Duration {
	switch {
	case q.Prices:
		return p.Prices
	case strings.HasPrefix(q.Group, CoinsPath+"list?"):
		return p.CoinList
	}
	return time.Minute
}

// Provider serves the market from behind an edge cache. Set its fields before the first request.
type Provider struct {
	Plan    Plan
	Latency time.Duration
	Credits atomic.Int64 // one for each response with status 200

	mu   sync.Mutex
	edge map[string]time.Time // when each target was last read
}

// ServeHTTP serves the routes that Parse knows.
func (p *Provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q, known := Parse(r.RequestURI)
	switch {
	case !known:
		http.NotFound(w, r)
		return
	case len(q.IDs) == 0 || q.currencies == "":
		http.Error(w, "missing parameter", http.StatusUnprocessableEntity)
		return
	case len(q.IDs) > MaxIDs:
		http.Error(w, "too many ids", http.StatusBadRequest)
		return
	}
	p.Credits.Add(1)
	lifetime := p.Plan.Lifetime(q)
	readAt, hit := p.read(r.RequestURI, lifetime)
	header := w.Header()
	if hit {
		header.Set("Age", strconv.Itoa(int(time.Since(readAt).Seconds())))
	}
	header.Set("Content-Type", "application/json")
	header.Set("Cache-Control", fmt.Sprintf("max-age=%.0f, public, must-revalidate, s-maxage=%.0f", min(30, lifetime.Seconds()), lifetime.Seconds()))
	header.Set("Vary", "Accept-Encoding, Origin")
	time.Sleep(p.Latency)
	writeItems(w, r, q.Items(func(string) int64 { return readAt.Unix() }))
}

func (p *Provider) read(target string, lifetime time.Duration) (at time.Time, hit bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.edge == nil {
		p.edge = map[string]time.Time{}
	}
	hit = time.Since(p.edge[target]) < lifetime
	if !hit {
		p.edge[target] = time.Now()
	}
	return p.edge[target], hit
}

// writeItems ignores errors, which only mean that the client has left.
func writeItems(w http.ResponseWriter, r *http.Request, items map[string]json.RawMessage) {
	if !strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		_ = json.NewEncoder(w).Encode(items)
		return
	}
	w.Header().Set("Content-Encoding", "gzip")
	compressor := gzip.NewWriter(w)
	_ = json.NewEncoder(compressor).Encode(items)
	_ = compressor.Close()
}
