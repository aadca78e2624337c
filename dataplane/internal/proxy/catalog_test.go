package proxy

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/dataplane/internal/downstream/fast"
	"apiproxy.internal/dataplane/internal/sys/clock/clocktest"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
)

// nest writes a value at a dotted path of a JSON object.
func nest(into map[string]any, path string, value any) {
	name, rest, deeper := strings.Cut(path, ".")
	if !deeper {
		into[name] = value
		return
	}
	if _, ok := into[name].(map[string]any); !ok {
		into[name] = map[string]any{}
	}
	nest(into[name].(map[string]any), rest, value)
}

func firstWord(m *config.TextMatch) config.Word { return slices.Concat(m.Is, m.Has, m.Matches)[0] }

// oddResponses are failures of any provider, and one for each signal and counter of a plan.
func oddResponses(plan *config.Plan) []string {
	all := []string{says(200, "Content-Type: text/html", "<html>"), says(429, "Retry-After: 4", ""), "garbage\r\n\r\n"}
	for _, status := range []int{400, 401, 402, 403, 413, 429, 500, 503} {
		all = append(all, says(status, "", "{}"))
	}
	if plan == nil {
		return all
	}
	for _, s := range plan.Signals {
		conditions, _ := s.Conditions()
		status, fields, body, object := 200, []string{"X-Odd: 1"}, []byte{}, map[string]any{}
		for _, c := range conditions {
			status = cmp.Or(c.Status, status)
			if c.Header != nil {
				fields = append(fields, c.Header.At+": "+firstWord(&c.Header.TextMatch).Text)
			}
			if c.JSON != nil {
				nest(object, c.JSON.At, firstWord(&c.JSON.TextMatch))
				body, _ = json.Marshal(object)
			} else if c.Text != nil {
				body = []byte(firstWord(c.Text).Text)
			}
		}
		all = append(all, says(status, strings.Join(fields, "\r\n"), string(body)))
	}
	for _, c := range plan.Counters {
		all = append(all, says(200, counterFields(c, 0), "{}"), says(200, counterFields(c, config.Unit), "{}"))
	}
	return all
}

func counterFields(c config.Counter, left config.Units) string {
	fields := c.Remaining + ": " + left.String()
	if c.Format == "ietf" {
		fields = c.Remaining + `: "default";r=` + left.String()
	}
	if c.When != nil {
		fields += "\r\n" + c.When.At + ": " + firstWord(&c.When.TextMatch).Text
	}
	return fields
}

// After fewer odd responses than open the breaker, a healthy provider is used again from the
// next trial on, whatever its entry in the catalog.
func TestNoResponseTakesProviderAway(t *testing.T) {
	for _, preset := range config.Catalog() {
		doc, _, err := config.Parse([]byte("providers: {api: {preset: " + preset + ", upstream: 'http://127.0.0.1:1', retry: {times: 0}}}"))
		if err != nil {
			t.Fatal(err)
		}
		odd := oddResponses(doc.Plans[doc.Providers["api"].Plan])
		for seed, first := range odd {
			r, script := rand.New(rand.NewPCG(uint64(seed), 1)), []string{first}
			for range r.IntN(doc.CircuitBreaker.FailureThreshold - 1) {
				script = append(script, []string{first, odd[r.IntN(len(odd))]}[r.IntN(2)])
			}
			clocktest.Virtual(t, func(t *testing.T) { recovers(t, preset, doc, script) })
		}
	}
}

func recovers(t *testing.T, preset string, entry *config.Document, script []string) {
	fields := []string{"X-Healthy: 1"}
	if plan := entry.Plans[entry.Providers["api"].Plan]; plan != nil {
		for _, c := range plan.Counters {
			fields = append(fields, counterFields(c, plan.Windows[c.Window].Limit))
		}
	}
	responses := append(slices.Clone(script), says(200, strings.Join(fields, "\r\n"), "{}"))
	var arrived atomic.Int64
	b := newProxyOn(t, newMemoryNetwork(), func(c net.Conn) {
		for r := bufio.NewReader(c); ; {
			if _, err := readRequest(r); err != nil {
				return
			}
			io.WriteString(c, responses[min(int(arrived.Add(1))-1, len(script))])
		}
	}, func(doc *config.Document) {
		p := entry.Providers["api"]
		p.Upstream = doc.Providers["api"].Upstream
		doc.Plans, doc.Providers["api"], doc.Proxy.CacheSize = entry.Plans, p, 0
	})
	sent := 0
	get := func() (served bool, body string) {
		time.Sleep(2500 * time.Millisecond) // virtual; within every plan
		sent++
		var ctx fasthttp.RequestCtx
		ctx.Init(&fasthttp.Request{}, loopback, nil)
		ctx.Request.Read(bufio.NewReader(strings.NewReader(request(fmt.Sprint("GET /api/", sent)))))
		fast.Serve(&ctx, b.proxy)
		return ctx.Response.StatusCode() == 200, string(ctx.Response.Body())
	}
	for arrived.Load() < int64(len(script)) && sent < 100 {
		get()
	}
	for trial := time.Now().Add(quota.TrialInterval(len(script))); time.Now().Before(trial); {
		get()
	}
	for range 3 {
		if served, body := get(); !served {
			t.Errorf("%s after %q: %s", preset, script, body)
			return
		}
	}
}
