package twin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/timeline"
)

// attempt is one request as its caller saw it.
type attempt struct {
	op        *operation
	id        string
	node      int
	sent, end time.Duration
	room      timeline.Units // The provider had this left when it was sent.
	status    int            // Zero is no response.
	header    http.Header
	cause     string // It is the proxy's code for a refusal, or "provider".
	detail    string
	parts     []outcome
	surplus   []string // The response has these members or ids, although they were not requested, or has them twice.
}

// outcome is what became of a part.
type outcome struct {
	served bool
	code   int           // Only a call's error has one.
	stamp  time.Duration // The data was the provider's newest until then.
	// content is set for every result or member, also for null.
	content timeline.Content
	// These say on which side of its transaction's block a manager's result is.
	showsMined, showsPending bool
}

// isDegraded reports that a stored copy replaces an error. The value "spare" excuses nothing.
func (a *attempt) isDegraded() bool { return a.header.Get("X-Degraded") == "cache" }

func (a *attempt) isComplete() bool {
	return !slices.ContainsFunc(a.parts, func(o outcome) bool { return !o.served })
}

// isRefusedUntilReset reports a 429 whose wait is too long for a short window. The provider's own
// refusal of a spent route says nothing about the account.
func (a *attempt) isRefusedUntilReset() bool {
	isOfRoute := a.op.routeSpent && a.cause == "provider"
	return !isOfRoute && a.status == http.StatusTooManyRequests && a.retryAfter() > 15*time.Minute
}

func (a *attempt) retryAfter() time.Duration {
	seconds, _ := strconv.Atoi(a.header.Get("Retry-After"))
	return time.Duration(seconds) * time.Second
}

// result names what happened to part k, for the name of a finding.
func (a *attempt) result(k int) string {
	switch {
	case a.isDegraded():
		_, detail, _ := strings.Cut(a.header.Get("Cache-Status"), "detail=")
		return "degraded-" + detail
	case a.status == http.StatusOK:
		return fmt.Sprint("call-", a.parts[k].code)
	}
	return fmt.Sprint(a.status, "-", a.cause)
}

// source names where the data came from, for the name of a finding.
func (a *attempt) source() string {
	for _, word := range []string{"paced", "collapsed", "partial", "hit"} {
		if strings.Contains(a.header.Get("Cache-Status"), word) {
			return word
		}
	}
	return "fetched"
}

// perform makes the attempts of an operation. A balancer takes the nodes in turn.
func (r *run) perform(op *operation) (attempts []*attempt) {
	for n := 0; ; n++ {
		a := &attempt{op: op, id: fmt.Sprint(op.id, ".", n), node: (op.id + n) % len(r.urls)}
		r.send(a)
		attempts = append(attempts, a)
		throttled := a.status == http.StatusTooManyRequests
		failed := a.status >= 500 || a.status == 0
		repeats := (throttled && op.sdk.on429) || (failed && op.sdk.on5xx)
		pause := op.sdk.pause << n
		if op.sdk.retryAfter && a.header.Get("Retry-After") != "" {
			pause = a.retryAfter()
		}
		if !repeats || n == op.sdk.retries || pause > time.Minute {
			return attempts
		}
		time.Sleep(pause) // virtual
	}
}

func (r *run) send(a *attempt) {
	ctx, cancel := context.WithTimeout(context.Background(), a.op.sdk.timeout)
	defer cancel()
	a.sent = r.line.Now()
	a.room = r.line.Room()
	a.parts = make([]outcome, len(a.op.parts))
	defer func() { a.end = r.line.Now() }()
	response, err := r.client.Do(r.newRequest(ctx, a))
	if err != nil {
		return
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return
	}
	a.status, a.header = response.StatusCode, response.Header
	switch {
	case a.status != http.StatusOK:
		a.readError(body)
	case a.op.isRPC():
		a.readCalls(body, r.line)
	default:
		a.readPage(body, r.line)
	}
}

func (r *run) newRequest(ctx context.Context, a *attempt) *http.Request {
	method, body := http.MethodGet, ""
	if a.op.isRPC() {
		method, body = http.MethodPost, encodeCalls(a.op.parts)
	}
	request, _ := http.NewRequestWithContext(ctx, method, r.urls[a.node]+a.op.target, strings.NewReader(body))
	request.Header.Set("X-Correlation-Id", a.id) // It reaches the provider, and is in no cache key.
	r.nameUser(request, a)
	if a.op.noCache {
		request.Header.Set("Cache-Control", "no-cache")
	}
	switch {
	case r.proxied:
	case r.provider == fakeprovider.Zerion:
		request.SetBasicAuth(fakeprovider.DemoZerionKey, "")
	case r.provider == fakeprovider.CoinGecko:
		request.Header.Set("X-Cg-Demo-Api-Key", fakeprovider.DemoCoinGeckoKey)
	default:
		request.URL.Path = "/v2/" + fakeprovider.DemoAlchemyKey
	}
	return request
}

func encodeCalls(parts []part) string {
	calls := make([]string, len(parts))
	for i, p := range parts {
		calls[i] = fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":%q,"params":%s}`, i, p.Route, p.params)
	}
	if len(calls) == 1 {
		return calls[0]
	}
	return "[" + strings.Join(calls, ",") + "]"
}

func (a *attempt) readError(body []byte) {
	var refusal struct {
		Error  struct{ Code string }
		Detail string
	}
	json.Unmarshal(body, &refusal) // The provider's errors have other shapes.
	a.cause = cmp.Or(refusal.Error.Code, "provider")
	a.detail = refusal.Detail
}

// readPage leaves all parts unserved if the body does not parse.
func (a *attempt) readPage(body []byte, line *timeline.Timeline) {
	var members map[string]json.RawMessage
	json.Unmarshal(body, &members)
	for member, value := range members {
		k := slices.IndexFunc(a.op.parts, func(p part) bool { return p.member == member })
		if k < 0 {
			a.surplus = append(a.surplus, member)
			continue
		}
		var item timeline.Item
		json.Unmarshal(value, &item) // checkContent finds a member of another shape.
		a.parts[k] = outcome{
			served: true, stamp: time.UnixMilli(item.ReadAt).Sub(line.Start),
			content: timeline.NewContent(timeline.Member(a.op.target, member), value),
		}
	}
}

// readCalls leaves all parts unserved if the body does not parse.
func (a *attempt) readCalls(body []byte, line *timeline.Timeline) {
	if len(a.parts) == 1 {
		body = fmt.Appendf(nil, "[%s]", body)
	}
	var responses []struct {
		ID     *int
		Result json.RawMessage
		Error  struct {
			Code    int
			Message string
		}
	}
	json.Unmarshal(body, &responses)
	var codeWithoutID int
	seen := make([]bool, len(a.parts))
	for _, response := range responses {
		if response.ID == nil {
			codeWithoutID = response.Error.Code
			continue
		}
		k := *response.ID
		if k < 0 || k >= len(seen) || seen[k] {
			a.surplus = append(a.surplus, strconv.Itoa(k))
			continue
		}
		seen[k] = true
		result := string(response.Result)
		o := outcome{served: result != "" && result != "null", code: response.Error.Code}
		if result != "" {
			o.content = timeline.NewContent(a.op.parts[k].Target, response.Result)
		}
		if height, ok := timeline.Height(response.Result); ok {
			o.stamp = line.ReplacedAt(height)
		}
		if p := a.op.parts[k]; p.isManaged() {
			o.readManaged(p, result, response.Error.Message, line)
		}
		a.parts[k] = o
	}
	for k := range seen {
		if !seen[k] {
			a.parts[k].code = codeWithoutID
		}
	}
}
