// Package metering reads requests and responses as a provider's plan does: what they cost and
// what they mean. It does no I/O and charges nothing.
package metering

import (
	"bytes"
	"hash/maphash"
	"slices"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/dataplane/internal/metering/price"
	"apiproxy.internal/dataplane/internal/metering/signal"
	"apiproxy.internal/shared/config"
)

// Tariff is a plan's rules for prices and responses, compiled.
type Tariff struct {
	Prices   *price.Matcher // nil = there is no plan
	Terms    *price.Terms
	Signals  *signal.Matcher // nil = none
	Counters []signal.Counter
	// ForCallers is the tariff that budgets and end users pay, if that has another unit; otherwise nil.
	ForCallers *Tariff
}

// Request is a request as the provider gets it.
type Request struct {
	Method   []byte // as it came
	Path     []byte // what follows the prefix
	Query    []byte
	Fields   []http1.Field
	Body     []byte
	Streamed bool // Body is only the beginning, so the request cannot be sent twice
	Calls    bool // the body holds JSON-RPC calls
	NoHTML   bool // the API never responds with a page
	// MayCall marks a body that does not come by POST to a JSON-RPC provider, which may execute calls in it.
	MayCall bool
	// MayBeREST marks a body for a path of a JSON-RPC provider that has a price of its own. It counts as
	// nothing but calls only if it comes by POST and has no other members than theirs.
	MayBeREST bool
	// Preflight marks a browser's CORS check. It has no price, and its response has no meaning.
	Preflight bool
}

func (q *Request) isBatch() bool {
	return q.Calls && bytes.HasPrefix(bytes.TrimSpace(q.Body), []byte("["))
}

var requestSeed = maphash.MakeSeed()

// Hash tells requests apart by what they ask.
func (q *Request) Hash() uint64 {
	var h maphash.Hash
	h.SetSeed(requestSeed)
	for _, part := range [][]byte{q.Method, q.Path, q.Query, q.Body} {
		_, _ = h.Write(part)
		_ = h.WriteByte(0)
	}
	return h.Sum64()
}

// Meter follows one attempt: Estimate before it, Sent for each further piece of the request
// body, Head and Received for the response, then Interpret and Due.
type Meter struct {
	Price price.Prices // of what the provider is sent
	Parts price.Parts  // and the rules that it is by
	Meaning
	measuring

	tariff   *Tariff
	request  *Request
	pricing  price.Request // has the prices of JSON-RPC calls
	calls    jsonrpc.Names
	called   price.Prices // of the calls so far
	count    int          // of those calls
	methods  methods
	response signal.Answer // Status 0 = there is none
	whole    bool          // all of its body was seen
	second   *Meter        // see ForCallers
}

// Reset forgets the attempt and keeps the buffers.
func (m *Meter) Reset() {
	m.Price, m.Parts, m.Meaning = price.Prices{}, price.Parts{}, Meaning{}
	m.tariff, m.request, m.pricing = nil, nil, price.Request{}
	m.measuring, m.count = measuring{gauge: m.gauge}, 0
	m.calls.Reset()
	m.methods.reset()
	m.resetSecond()
	m.Discard()
}

var noTariff Tariff

var rootPath = []byte{'/'}

// Estimate prices a request, which must stay valid for as long as the meter is used.
func (m *Meter) Estimate(t *Tariff, q *Request) {
	if q.Preflight {
		t = &noTariff
	}
	m.tariff, m.request, m.gauges = t, q, false
	m.resetSecond()
	if t.Prices == nil {
		return
	}
	path := q.Path
	if len(path) == 0 {
		path = rootPath
	}
	m.pricing, m.Price, m.Parts = t.Prices.Request(q.Method, path, q.Query, q.Fields), price.Prices{}, price.Parts{}
	m.called, m.count = price.Prices{}, 0
	m.calls.Reset()
	m.methods.reset()
	switch {
	case q.Calls:
	case m.pricing.ReadsBody():
		m.beginGauge(q)
	default:
		m.add(m.pricing.Price())
	}
	m.Sent(q.Body)
	if q.Calls && m.calls.IsBatch() && (m.calls.Found() || q.Streamed) {
		m.Price, m.called = m.Price.Plus(t.Prices.BatchExtra()), m.called.Plus(t.Prices.BatchExtra())
	}
	if q.Calls && !m.calls.Found() {
		m.add(m.pricing.Call(nil)) // it is something to the provider, too
	}
	m.estimateForCallers(q)
}

// Sent prices the next piece of the request body, and reports whether Price has changed.
func (m *Meter) Sent(piece []byte) bool {
	before := m.Price
	if m.gauges {
		m.gaugeSent(piece)
	}
	if m.tariff.Prices != nil && (m.request.Calls || m.request.MayCall) {
		m.priceCalls(piece)
	}
	secondChanged := m.hasSecond() && m.second.Sent(piece)
	return m.Price != before || secondChanged
}

func (m *Meter) priceCalls(piece []byte) {
	q := m.request
	isProvisional := q.Calls && !m.calls.Found()
	for method, rest, found := m.calls.Next(piece); found; method, rest, found = m.calls.Next(rest) {
		if len(method) == 0 && !q.Calls { // An element of a REST request's list is no call.
			continue
		}
		if isProvisional { // A large call can name its method last.
			m.Price, m.Parts, isProvisional = m.called, price.Parts{}, false
		}
		cost, rule := m.pricing.Call(method)
		m.called = m.called.Plus(cost)
		m.count++
		m.raise(m.called, rule)
		m.Parts.CountCall(rule)
		if m.tariff.Prices.IsCatchAll(rule) {
			m.methods.add(method, rule, cost[0])
		}
	}
	if q.MayBeREST && m.calls.IsMixed() {
		m.raise(m.pricing.Price())
	}
}

// raise makes the price at least p: a request that can be read in two ways costs the higher price.
func (m *Meter) raise(p price.Prices, rule int) {
	for w := range p {
		p[w] = max(p[w]-m.Price[w], 0)
	}
	m.add(p, rule)
}

func (m *Meter) add(p price.Prices, rule int) {
	m.Parts.Add(p[0], rule)
	m.Price = m.Price.Plus(p)
}

// HasSeveralCalls reports whether the price is that of more than one JSON-RPC call.
func (m *Meter) HasSeveralCalls() bool { return m.count > 1 }

func (m *Meter) pricesCalls() bool { return m.tariff.Prices != nil && m.request.Calls }

// Deposit is what an attempt takes from a window in advance. One whose cost only the response
// tells takes the least amount, so that it stops when the window is spent.
func (m *Meter) Deposit(window int) config.Units {
	if m.Price[window] == 0 && (m.tariff.Terms.HasActual(window) || (m.gauges && m.gauge.MeasuresIn(window))) {
		return 1
	}
	return m.Price[window]
}

// ReadsCodes reports whether the cost of JSON-RPC calls depends on their responses.
func (m *Meter) ReadsCodes() bool { return m.pricesCalls() && !m.tariff.Terms.AnyAnswer() }

// How much of a response body the meter reads, in bytes.
const (
	maxError = 64 << 10 // longer than any error
	maxBatch = 8 << 20
)

// Head is how many bytes of the body Received needs at most.
func (m *Meter) Head(r *http1.Response) int {
	if m.hasSecond() {
		return max(m.ownHead(r), m.second.ownHead(r))
	}
	return m.ownHead(r)
}

func (m *Meter) ownHead(r *http1.Response) int {
	reads := m.ReadsCodes() && !http1.IsEventStream(r.Fields)
	if reads {
		_, encoded := http1.Get(r.Fields, "content-encoding")
		reads = !encoded
	}
	switch s := m.tariff.Signals; {
	case reads && m.calls.IsBatch():
		return maxBatch
	case reads, m.isOddForCall(r.Status, r.Fields), m.mayBePage(r.Fields), s != nil && s.Looks(r.Status, r.Fields):
		return maxError
	}
	return 0
}

// Received takes the response with its whole body, or the beginning of it.
func (m *Meter) Received(r *http1.Response, body []byte, whole bool) {
	m.response.Status, m.response.Fields, m.response.Body, m.whole = r.Status, r.Fields, body, whole
	if m.measuresOwn() {
		m.gaugeResponse(r, body, whole)
	}
	if m.hasSecond() {
		m.second.Received(r, body, whole)
	}
}

// Request is the one that was estimated.
func (m *Meter) Request() *Request { return m.request }

// Discard forgets the response: the attempt then costs as much as one that got none.
func (m *Meter) Discard() {
	m.response = signal.Answer{}
	m.ForCallers().response = signal.Answer{}
}

// Response is what Received took; the status is 0 without one.
func (m *Meter) Response() (status int, fields []http1.Field) {
	return m.response.Status, m.response.Fields
}

// Due is what the provider takes. Calls whose body was cut off cost nothing: they are not executed.
func (m *Meter) Due(cut bool) price.Prices {
	terms, r, due := m.tariff.Terms, &m.response, m.Price
	if m.measuresOwn() {
		due = m.measured(cut).Max(m.called)
	}
	switch {
	case cut && m.request.Calls:
		return price.Prices{}
	case r.Status == 0:
		return due
	}
	actual, named := terms.Actual(due, r.Fields)
	if named || r.Status != 200 || !m.ReadsCodes() || !m.whole {
		return terms.Due(actual, r.Status)
	}
	return m.dueByCode(r.Body)
}

// dueByCode is what the calls cost whose answers came with status 200: each has a code of
// its own. A batch that cannot be taken apart costs all of it.
func (m *Meter) dueByCode(answer []byte) price.Prices {
	terms := m.tariff.Terms
	if !jsonrpc.MayHaveError(answer) {
		return terms.Due(m.Price, 200)
	}
	var batch jsonrpc.Batch
	if !m.calls.IsBatch() || batch.Parse(m.request.Body) != nil {
		return terms.Due(m.Price, jsonrpc.Code(answer))
	}
	batch.AskAll()
	answers := make([]jsonrpc.Answer, len(batch.Calls))
	refused, err := batch.ParseAnswer(answer, answers)
	fits := err == nil && !refused
	if err != nil || (refused && m.WasThrottled()) {
		fits, _ = batch.FillGaps(answer, answers)
	}
	if !fits {
		return terms.Due(m.Price, jsonrpc.Code(answer))
	}
	maxRefund := m.maxRefund(&batch, answers)
	due := terms.Due(m.tariff.Prices.BatchExtra(), 200)
	for i := range batch.Calls {
		cost, _ := m.pricing.Call(batch.Calls[i].Method)
		charged := terms.Due(cost, answers[i].Code())
		for w := range due {
			due[w] += max(charged[w], cost[w]-maxRefund[w])
		}
	}
	return due
}

// maxRefund bounds the refund for one error in a batch. If the ids do not tell which call has failed, it
// is taken to be the cheapest.
func (m *Meter) maxRefund(batch *jsonrpc.Batch, answers []jsonrpc.Answer) price.Prices {
	refund := m.Price
	first := answers[0].Code()
	if batch.Distinct() || !slices.ContainsFunc(answers, func(a jsonrpc.Answer) bool { return a.Code() != first }) {
		return refund
	}
	for i := range batch.Calls {
		cost, _ := m.pricing.Call(batch.Calls[i].Method)
		for w := range refund {
			refund[w] = min(refund[w], cost[w])
		}
	}
	return refund
}
