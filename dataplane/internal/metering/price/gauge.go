package price

import (
	"slices"
	"strconv"
	"strings"

	"apiproxy.internal/dataplane/internal/codec/glob"
	"apiproxy.internal/dataplane/internal/codec/jsonpath"
	"apiproxy.internal/shared/config"
)

// bodies is what a plan reads from request and response bodies.
type bodies struct {
	request, response jsonpath.Paths
	quantities        []quantity
	conditions        []bodyCondition
	conditional       ruleSet // rules with a condition
	measured          ruleSet // rules with rates
	rates             []rates // by rule
	errors            []int   // paths in the response that only an error has
	eventType         int     // the path in the response that may say "error"
	readsChatUsage    bool    // a quantity is in the usage of OpenAI's completions
}

type quantity struct {
	stated, summed  []int // paths in the response
	asked           []int // paths in the request
	perByte, orElse float64
	generated       bool // it counts the tokens that a model generates
}

type bodyCondition struct {
	rule, path int
	patterns   []glob.Pattern
}

// rates are what one of each quantity costs in the windows that have no price of their own.
type rates struct {
	per      [config.MaxQuantities]config.Units
	windows  [config.MaxWindows]bool
	unpriced bool
}

// compileBodies is nil for a plan that reads none.
func compileBodies(plan *config.Plan) *bodies {
	b, names := &bodies{rates: make([]rates, NoRule+1)}, plan.QuantityNames()
	for _, name := range names {
		c, q := plan.Quantities[name], quantity{}
		b.readsChatUsage = b.readsChatUsage || slices.ContainsFunc(slices.Concat(c.At, c.Sum), isChatUsage)
		for _, path := range c.At {
			q.stated = append(q.stated, b.response.Add(path))
		}
		for _, path := range c.Sum {
			q.summed = append(q.summed, b.response.AddThroughLists(path))
		}
		if e := c.Estimate; e != nil {
			q.generated = isGenerated(plan, c.At, e.Request)
			q.perByte, q.orElse = float64(e.PerRequestByte)/float64(config.Unit), float64(e.Else)/float64(config.Unit)
			for _, path := range e.Request {
				q.asked = append(q.asked, b.request.Add(path))
			}
		}
		b.quantities = append(b.quantities, q)
	}
	for i, c := range plan.Costs[:min(len(plan.Costs), NoRule)] {
		if m := c.RequestJSON; m != nil {
			b.conditional.add(i)
			b.conditions = append(b.conditions, bodyCondition{i, b.request.Add(m.At), glob.Any(m.Is.Texts(), m.Has.Texts(), m.Matches.Texts())})
		}
		b.rates[i].unpriced = c.Unpriced
		for q, name := range names {
			b.rates[i].per[q] = c.CostPer[name]
		}
		for w, name := range plan.WindowNames() {
			b.rates[i].windows[w] = c.IsMeasured(name)
			if c.IsMeasured(name) {
				b.measured.add(i)
			}
		}
	}
	if b.conditional == (ruleSet{}) && b.measured == (ruleSet{}) {
		return nil
	}
	for _, path := range []string{"error", "error.message", "error.code", "error.type", "response.error.message"} {
		b.errors = append(b.errors, b.response.Add(path))
	}
	b.eventType = b.response.Add("type")
	return b
}

// isGenerated reports whether a quantity with these paths counts generated tokens. The length of a
// response says nothing about other quantities, such as a number of pictures.
func isGenerated(plan *config.Plan, stated, asked []string) bool {
	return slices.ContainsFunc(asked, func(path string) bool {
		return strings.Contains(strings.ToLower(plan.Unit+" "+path), "token")
	}) || slices.ContainsFunc(stated, func(path string) bool {
		name := path[strings.LastIndexByte(path, '.')+1:]
		return name == "output_tokens" || name == "completion_tokens" || name == "candidatesTokenCount"
	})
}

// ReadsBodies reports whether any price depends on a body.
func (m *Matcher) ReadsBodies() bool { return m != nil && m.bodies != nil }

// ReadsChatUsage reports whether a price depends on what a chat stream states only on request.
func (m *Matcher) ReadsChatUsage() bool { return m.ReadsBodies() && m.bodies.readsChatUsage }

func isChatUsage(path string) bool {
	return path == "usage.prompt_tokens" || path == "usage.completion_tokens" || path == "usage.total_tokens"
}

// ReadsBody reports whether the price of this request may depend on one.
func (r Request) ReadsBody() bool {
	if r.m.bodies == nil {
		return false
	}
	_, rule := r.Price()
	return r.m.bodies.measured.has(rule) || r.undecided != ruleSet{}
}

// Gauge prices one attempt by its bodies, in constant memory.
type Gauge struct {
	request Request
	rule    int
	fixed   Prices

	// The request body so far.
	scanner  jsonpath.Scanner
	asked    amounts
	sent     int64
	text     textCounter
	isMedium bool

	response response
}

// amounts has a value for each quantity.
type amounts struct {
	known [config.MaxQuantities]bool
	of    [config.MaxQuantities]float64
}

// maxQuantity is more than any request uses. A higher number counts as this one.
const maxQuantity = 1e12

func (a *amounts) read(q int, text []byte) bool {
	n, ok := parseAmount(text)
	if ok {
		a.known[q], a.of[q] = true, n
	}
	return ok
}

func parseAmount(text []byte) (n float64, ok bool) {
	n, err := strconv.ParseFloat(string(text), 64)
	return min(n, maxQuantity), err == nil && n >= 0
}

// Begin starts with a request. If isMedium is true, its whole body counts as one medium.
func (g *Gauge) Begin(r Request, isMedium bool) { *g = Gauge{request: r, isMedium: isMedium} }

// Sent takes the next piece of the request body, and returns the estimate and its rule.
func (g *Gauge) Sent(piece []byte) (estimate Prices, rule int) {
	r, b := &g.request, g.request.m.bodies
	g.sent += int64(len(piece))
	if !g.isMedium {
		g.text.add(piece)
	}
	if b.request.IsEmpty() {
		piece = nil
	}
	for v, rest, found := g.scanner.Next(&b.request, piece); found; v, rest, found = g.scanner.Next(&b.request, rest) {
		for _, c := range b.conditions {
			if c.path == v.Path && r.undecided.has(c.rule) { // of repeated members the last one counts, as for providers
				r.fits.set(c.rule, slices.ContainsFunc(c.patterns, func(p glob.Pattern) bool { return p.Matches(v.Text) }))
			}
		}
		for q := range b.quantities {
			if slices.Contains(b.quantities[q].asked, v.Path) {
				g.asked.read(q, v.Text)
			}
		}
	}
	g.fixed, g.rule = r.Price()
	return g.price(g.estimate, 0), g.rule
}

// estimate is what is reserved for a quantity.
func (g *Gauge) estimate(q int) float64 {
	x := &g.request.m.bodies.quantities[q]
	input := x.perByte * g.requestBytes()
	switch {
	case !g.asked.known[q]:
		return input + x.orElse
	case x.generated: // The request bounds only the output.
		return input + g.asked.of[q]
	}
	return g.asked.of[q]
}

// requestBytes is how much text the request body counts as. What has not arrived yet counts as
// nothing, because it may be a picture.
func (g *Gauge) requestBytes() float64 {
	if g.isMedium {
		return float64(min(g.sent, mediumBytes))
	}
	text, media := g.text.totals()
	return float64(text + media)
}

// price is the rule's for those amounts, and at least so much where they matter.
func (g *Gauge) price(amount func(q int) float64, least config.Units) Prices {
	b, p, sum := g.request.m.bodies, g.fixed, 0.0
	r := &b.rates[g.rule]
	for q := range b.quantities {
		sum += amount(q) * float64(r.per[q])
	}
	for w, measured := range r.windows {
		if measured {
			p[w] = max(p[w]+config.Units(min(sum, maxActual*float64(config.Unit))+0.5), least)
		}
	}
	return p
}

// Fixed is the part of the price that depends on no quantity.
func (g *Gauge) Fixed() *Prices { return &g.fixed }

// Measures reports whether the price depends on the response.
func (g *Gauge) Measures() bool { return g.request.m.bodies.measured.has(g.rule) }

// MeasuresIn is Measures for one window.
func (g *Gauge) MeasuresIn(window int) bool { return g.request.m.bodies.rates[g.rule].windows[window] }

// Respond begins the response body: server-sent events, or JSON documents. If isMedium is true, the
// body is not counted as text.
func (g *Gauge) Respond(events, isMedium bool) {
	g.response = response{isEvents: events, isMedium: isMedium}
}

// Received takes the next piece of the response body.
func (g *Gauge) Received(piece []byte) { g.response.add(g.request.m.bodies, piece) }

// Due is the price of a response that is complete or cut, and whether that is an estimate. An
// error costs what it states.
func (g *Gauge) Due(complete, failed bool) (p Prices, estimated bool) {
	r, rule := &g.response, &g.request.m.bodies.rates[g.rule]
	last := 0 // the last document that has stated a quantity of this rule
	for q, rate := range rule.per {
		if rate > 0 {
			last = max(last, r.statedIn[q])
		}
	}
	switch {
	case failed, complete && last > 0 && last >= r.output.lastDocument:
		return g.price(r.amount, 0), false
	case r.hasError && last == 0 && r.output.lastDocument == 0: // The provider gave up before it began.
		return g.price(r.amount, 0), true
	case rule.unpriced:
		return g.price(g.used, 0), true
	}
	return g.price(g.used, config.Unit), true
}

// used is the amount of a quantity where the response has not stated its final usage.
func (g *Gauge) used(q int) float64 {
	x, r := &g.request.m.bodies.quantities[q], &g.response
	stated, statedIn := r.amount(q), r.statedIn[q]
	switch {
	case x.generated && statedIn > 0 && statedIn >= r.output.lastDocument:
		return stated
	case x.generated:
		tokens := r.output.tokens()
		if g.asked.known[q] {
			tokens = min(tokens, g.asked.of[q])
		}
		return max(stated, x.perByte*g.requestBytes()+tokens)
	case statedIn > 1, statedIn == 1 && x.perByte > 0: // The first event knows only the input.
		return stated
	}
	return max(stated, g.estimate(q))
}
