package fakeprovider

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/fakeprovider/meter"
	"apiproxy.internal/loadtest/internal/timeline"
)

// Follow makes a subscribed provider follow a timeline until the next Subscribe or Enforce. Its
// data then moves, it has the timeline's latency and troubles, and it logs its charges there.
func (s *Server) Follow(p Provider, line *timeline.Timeline) error {
	next := *s.accounts.Load()
	if p >= Etherscan || next.tiers[p] == "" {
		return fmt.Errorf("%s cannot follow a timeline: subscribe to a tier of zerion, coingecko or alchemy first", p)
	}
	if p == Alchemy && line.BlockTime <= 0 {
		return fmt.Errorf("a timeline of %s needs a BlockTime", p)
	}
	account := next.keys[secret{p, s.credentials.Load().keys[p][0]}].account
	page, _ := http.NewRequest(http.MethodGet, "/", nil) // The arguments are valid.
	line.Bind(timeline.Account{
		Meter:   account.meter,
		Windows: account.windows,
		Price:   func(method string) meter.Costs { return account.tariff.price(page, "/", method != "", method) },
	})
	next.timelines[p] = line
	s.accounts.Store(&next)
	return nil
}

// timedRequest is a request to a provider that follows a timeline.
type timedRequest struct {
	line   *timeline.Timeline
	charge timeline.Charge
	delay  time.Duration // It adds to the latency.
}

// joinTimeline makes the response late and logs its charge, if the provider follows a timeline.
// It reports whether an outage or a revoked key has ended the request, before anything was counted.
func (s *Server) joinTimeline(a *answer, r *http.Request, t target) bool {
	line := s.accounts.Load().timelines[t.provider]
	if line == nil {
		return false
	}
	timed := &timedRequest{line: line}
	timed.charge = timeline.Charge{At: line.Now(), ID: r.Header.Get("X-Correlation-Id"), Target: t.path}
	if r.URL.RawQuery != "" {
		timed.charge.Target += "?" + r.URL.RawQuery
	}
	a.timed = timed
	a.beforeHeader = func(status int) { s.pause(r, timed.record(&a.bill, status)) }
	failure, _ := line.TroubleAt(timed.charge.At, timeline.Subject{})
	if failure.Status == http.StatusUnauthorized {
		drain(r)
		refuseKey(a, t)
		return true
	}
	if !failure.IsOutage() {
		return false
	}
	timed.charge.Outage = true
	drain(r)
	http.Error(a, "unavailable", failure.Status)
	return true
}

// record logs the settled bill, and returns how long the response takes.
func (t *timedRequest) record(b *bill, status int) time.Duration {
	var billed meter.Costs
	for _, i := range b.items {
		billed = billed.Plus(i.charged)
		if i.full != nil {
			t.charge.Throttled++
		}
	}
	t.charge.Status = status
	t.charge.End = t.charge.At + t.line.Latency + t.delay
	t.line.Record(t.charge, billed)
	return t.charge.End - t.charge.At
}

// meet returns the failure that a subject of the request meets, and takes on its delay.
func (t *timedRequest) meet(s timeline.Subject) timeline.Trouble {
	failure, delay := t.line.TroubleAt(t.charge.At, s)
	t.delay = max(t.delay, delay)
	return failure
}

// serve responds to a request that the plan has admitted.
func (t *timedRequest) serve(a *answer, r *http.Request, where target) {
	if where.isRPC() && r.Method == http.MethodPost {
		t.serveCalls(a, r)
		return
	}
	drain(r)
	if where.provider == CoinGecko && serveCoinGecko(a, r, a.tier) {
		return
	}
	failure := t.meet(timeline.Page(t.charge.Target))
	if failure.Status != 0 {
		a.Header().Del("Cache-Control")
		// Zerion states a spent part of the day in the general headers, while its counters show room.
		left := failure.To - t.charge.At
		if where.provider == Zerion && failure.Status == http.StatusTooManyRequests && left > time.Hour {
			a.Header().Set("Ratelimit-Remaining", "0")
			a.Header().Set("Ratelimit-Reset", strconv.Itoa(int(left/time.Second)))
		}
		failPage(a, where.provider, failure)
		return
	}
	readAt := t.line.ReadAt(t.charge.Target, t.charge.At)
	if where.provider == CoinGecko {
		a.Header().Set("Vary", "Accept-Encoding, Origin")
		a.Header().Set("Age", strconv.Itoa(int((t.charge.At-readAt)/time.Second)))
	}
	if t.line.SendsNoCache {
		a.Header().Set("Cache-Control", "no-cache")
	}
	items := t.line.Members(t.charge.Target, readAt)
	for member, item := range items {
		t.charge = t.charge.WithContent(timeline.Member(t.charge.Target, member), item)
	}
	writeJSON(a, http.StatusOK, items)
}

func failPage(a *answer, p Provider, failure timeline.Trouble) {
	if failure.Status == http.StatusTooManyRequests {
		a.bill.items[0].costs = meter.Costs{}
	}
	if failure.Plain {
		http.Error(a, "internal error", failure.Status)
		return
	}
	fail(a, p, failure.Status, http.StatusText(failure.Status))
}

// serveCalls responds to a call or a batch with positional params.
func (t *timedRequest) serveCalls(a *answer, r *http.Request) {
	body, _ := io.ReadAll(io.LimitReader(r.Body, maxRPCBody)) // A body that is cut does not parse.
	if !a.bill.batch {
		body = fmt.Appendf(nil, "[%s]", body)
	}
	var calls []evm.Call
	if json.Unmarshal(body, &calls) != nil || len(calls) == 0 || len(calls) > len(a.bill.items) {
		writeJSON(a, http.StatusBadRequest, rpcFailure(nil, rpcParseError, "Parse error"))
		return
	}
	var worst timeline.Trouble
	responses := make([]*rpcResponse, len(calls))
	for i, call := range calls {
		var failure timeline.Trouble
		responses[i], failure = t.respondTo(call, a.callRefusal(i, call.Method))
		a.bill.settleCall(i, responses[i].code())
		if t.line.OmitsErrorIDs && a.bill.batch && responses[i].Error != nil {
			responses[i].ID = nil
		}
		if failure.Status != 0 && !worst.Plain {
			worst = failure
		}
	}
	switch {
	case worst.Plain:
		http.Error(a, "internal error", worst.Status)
	case a.bill.batch:
		writeJSON(a, http.StatusOK, responses)
	case responses[0].code() == rpcInvalidRequest:
		writeJSON(a, http.StatusBadRequest, responses[0])
	default:
		writeJSON(a, max(worst.Status, http.StatusOK), responses[0])
	}
}

// respondTo returns the response to one call, and the failure that it has met.
func (t *timedRequest) respondTo(call evm.Call, refusal *rpcError) (*rpcResponse, timeline.Trouble) {
	if refusal != nil {
		return &rpcResponse{ID: call.ID, Error: refusal}, timeline.Trouble{}
	}
	params, _ := json.Marshal(call.Params) // They have just been parsed.
	subject := timeline.Call(call.Method, params)
	failure := t.meet(subject)
	if failure.Status != 0 {
		return rpcFailure(call.ID, -32001, "Unable to complete request at this time."), failure
	}
	result, err := t.line.Result(call, t.charge.At)
	if err != nil {
		return rpcFailure(call.ID, err.Code, err.Message), failure
	}
	t.charge = t.charge.WithContent(subject.Target, result)
	return &rpcResponse{ID: call.ID, Result: json.RawMessage(result)}, failure
}
