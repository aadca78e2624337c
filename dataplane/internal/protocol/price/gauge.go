package price

import (
	"slices"
	"strconv"

	"apiproxy.internal/dataplane/internal/protocol/glob"
	"apiproxy.internal/dataplane/internal/protocol/jsonpath"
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
}

type quantity struct {
	stated, asked   []int // paths in the response and the request
	perByte, orElse float64
}

type bodyCondition struct {
	rule, path int
	patterns   []glob.Pattern
}

// rates are what one of each quantity costs in the windows that have no price of their own.
type rates struct {
	per     [config.MaxQuantities]config.Units
	windows [config.MaxWindows]bool
}

// compileBodies is nil for a plan that reads none.
func compileBodies(plan *config.Plan) *bodies {
	b, names := &bodies{rates: make([]rates, NoRule+1)}, plan.QuantityNames()
	for _, name := range names {
		c, q := plan.Quantities[name], quantity{}
		for _, path := range c.At {
			q.stated = append(q.stated, b.response.Add(path))
		}
		if e := c.Estimate; e != nil {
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
	return b
}

// ReadsBodies reports whether any price depends on a body.
func (m *Matcher) ReadsBodies() bool { return m != nil && m.bodies != nil }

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
	length  int64 // of the request body, as announced
	sent    int64
	rule    int
	fixed   Prices

	scanner       jsonpath.Scanner
	events        jsonpath.Events
	isEvents      bool
	asked, stated amounts
	late          bool // something was stated after the first document
}

// amounts has a value for each quantity.
type amounts struct {
	known [config.MaxQuantities]bool
	of    [config.MaxQuantities]float64
}

// maxQuantity is more than any request uses. A higher number counts as this one.
const maxQuantity = 1e12

func (a *amounts) read(q int, text []byte) bool {
	n, err := strconv.ParseFloat(string(text), 64)
	if err == nil && n >= 0 {
		a.known[q], a.of[q] = true, min(n, maxQuantity)
	}
	return err == nil && n >= 0
}

// Begin starts with a request whose body has that length, below 0 if it is unknown.
func (g *Gauge) Begin(r Request, length int64) { *g = Gauge{request: r, length: length} }

// Sent takes the next piece of the request body, and returns the estimate and its rule.
func (g *Gauge) Sent(piece []byte) (estimate Prices, rule int) {
	r, b := &g.request, g.request.m.bodies
	g.sent += int64(len(piece))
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

func (g *Gauge) estimate(q int) float64 {
	if g.asked.known[q] {
		return g.asked.of[q]
	}
	x := &g.request.m.bodies.quantities[q]
	return x.orElse + x.perByte*float64(max(g.sent, g.length))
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

// Respond begins the response body: server-sent events, or JSON documents.
func (g *Gauge) Respond(events bool) {
	g.scanner, g.events, g.isEvents, g.stated, g.late = jsonpath.Scanner{}, jsonpath.Events{}, events, amounts{}, false
}

// Received takes the next piece of the response body.
func (g *Gauge) Received(piece []byte) {
	if !g.isEvents {
		g.scan(piece)
		return
	}
	for len(piece) > 0 {
		data, rest, ended := g.events.Next(piece)
		g.scan(data)
		if ended {
			g.scanner.Reset()
		}
		piece = rest
	}
}

func (g *Gauge) scan(data []byte) {
	b := g.request.m.bodies
	for v, rest, found := g.scanner.Next(&b.response, data); found; v, rest, found = g.scanner.Next(&b.response, rest) {
		for q := range b.quantities {
			if slices.Contains(b.quantities[q].stated, v.Path) && g.stated.read(q, v.Text) {
				g.late = g.late || g.scanner.Documents() > 0
			}
		}
	}
}

// Due is the price of a response that is complete or cut, and whether that is an estimate. An
// error costs what it states.
func (g *Gauge) Due(complete, failed bool) (p Prices, estimated bool) {
	s := &g.stated
	stated := func(q int) float64 { return s.of[q] }
	switch {
	case failed, complete && s.known != [config.MaxQuantities]bool{}:
		return g.price(stated, 0), false
	case g.late: // a final count, or a running one
		return g.price(stated, config.Unit), true
	}
	// What the first event says of the output is a placeholder.
	return g.price(func(q int) float64 {
		if s.known[q] && g.request.m.bodies.quantities[q].perByte > 0 {
			return s.of[q]
		}
		return max(s.of[q], g.estimate(q))
	}, config.Unit), true
}
