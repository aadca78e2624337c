// Package price says what requests cost by a provider's plan: the first of its rules
// that fits a request or, in JSON-RPC, one of its calls has the price.
//
// A Matcher is immutable and safe for simultaneous use. Only Compile and Candidates allocate.
package price

import (
	"bytes"
	"math/bits"
	"strings"

	"apiproxy.internal/dataplane/internal/codec/glob"
	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/shared/config"
)

// Prices are what a request costs in each window of an account, in the order of
// config.ResolvedAccount.Windows.
type Prices [config.MaxWindows]config.Units

// Plus is the price of both.
func (p Prices) Plus(q Prices) Prices {
	for w := range p {
		p[w] += q[w]
	}
	return p
}

// Max is the higher price in each window.
func (p Prices) Max(q Prices) Prices {
	for w := range p {
		p[w] = max(p[w], q[w])
	}
	return p
}

// Matcher has the compiled rules of a plan.
type Matcher struct {
	prices []Prices // by rule; one more for what fits none
	batch  Prices
	bodies *bodies // nil = no price depends on one

	unpriced ruleSet
	catchAll ruleSet // rules that name neither a method nor a path
	paths    ruleSet // rules that name a path and no method

	// What rules want of the HTTP request. The pairs are apart because all of them are
	// looked at, and most conditions are not.
	http      []condition
	pathPairs []uint64
	always    ruleSet // rules that want nothing of it

	// What rules want of a call's method; one that wants nothing fits any.
	methods     []glob.Pattern
	methodPairs []uint64
	listed      []map[string]bool // by rule; empty = any method
	calls       ruleSet           // rules for calls alone
}

// condition is what a rule wants of the HTTP request: all that is set.
type condition struct {
	rule                int
	method, path, query glob.Pattern
	parameter           string   // the name in query, if that is about one parameter
	header              []string // one pattern of a name in lower case
	value               glob.Pattern
}

// Compile prepares the rules of a plan. Those beyond the 128th are ignored; package
// config allows fewer.
func Compile(plan *config.Plan) *Matcher {
	windows := plan.WindowNames()
	m := &Matcher{batch: same(plan.BatchExtra, windows), bodies: compileBodies(plan)}
	for i := range plan.Costs[:min(len(plan.Costs), ruleSetSize)] {
		c := plan.Costs[i].Patterns()
		var prices Prices
		for w, name := range windows[:min(len(windows), len(prices))] {
			prices[w] = c.In(name)
		}
		m.prices = append(m.prices, prices)
		method := glob.Compile(c.RPC)
		m.methods = append(m.methods, method)
		m.methodPairs = append(m.methodPairs, method.Pairs())
		listed := map[string]bool{}
		for _, name := range c.RPCMethods {
			listed[name] = true
		}
		m.listed = append(m.listed, listed)
		m.unpriced.set(i, c.Unpriced)
		m.catchAll.set(i, strings.Trim(c.RPC+c.Path, "/*") == "" && c.Query+c.Header == "" && c.RequestJSON == nil && len(listed) == 0)
		m.paths.set(i, c.RPC == "" && NamesPath(c.Path))
		if c.RPC != "" {
			m.calls.add(i)
		}
		if c.HTTPMethod+c.Path+c.Query+c.Header == "" {
			m.always.add(i)
			continue
		}
		cond := condition{rule: i, method: glob.Compile(c.HTTPMethod), path: glob.Compile(string(mergeSlashes([]byte(c.Path)))), query: glob.Compile(c.Query)}
		if !strings.Contains(c.Query, "&") {
			cond.parameter, _, _ = strings.Cut(c.Query, "=")
		}
		if c.Header != "" {
			name, value, _ := strings.Cut(c.Header, ":")
			cond.header, cond.value = []string{strings.ToLower(name)}, glob.Compile(strings.TrimSpace(value))
		}
		m.http = append(m.http, cond)
		m.pathPairs = append(m.pathPairs, cond.path.Pairs())
	}
	m.prices = append(m.prices, same(config.Unit, windows))
	return m
}

func same(price config.Units, windows []string) (p Prices) {
	for w := range windows[:min(len(windows), len(p))] {
		p[w] = price
	}
	return p
}

// NamesPath reports whether the pattern of a path is about more than the root or all paths.
func NamesPath(pattern string) bool { return strings.Trim(pattern, "/* ") != "" }

// BatchExtra is what a JSON-RPC batch costs beside its calls.
func (m *Matcher) BatchExtra() Prices { return m.batch }

// IsCatchAll reports whether a rule says nothing of what a request is about. NoRule is such a rule.
func (m *Matcher) IsCatchAll(rule int) bool { return rule == NoRule || m.catchAll.has(rule) }

// Unpriced finds the first unpriced rule among the parts of a price.
func (m *Matcher) Unpriced(p *Parts) (rule int, found bool) {
	for _, rule := range p.rules[:p.used] {
		if m.unpriced.has(int(rule)) {
			return int(rule), true
		}
	}
	return 0, false
}

// Request is a request whose price is asked, or that of its calls. The zero value has
// none.
type Request struct {
	m         *Matcher
	fits      ruleSet // as far as the HTTP request is concerned
	undecided ruleSet // those that would fit, but for their condition on the body
}

// Request looks at an HTTP request. path is what follows the provider's prefix, from
// "/" on; query has no "?". Nothing of the arguments is kept.
func (m *Matcher) Request(method, path, query []byte, fields []http1.Field) Request {
	return m.request(method, path, query, fields, true)
}

// Literal is Request without the decoding of the query.
func (m *Matcher) Literal(method, path, query []byte, fields []http1.Field) Request {
	return m.request(method, path, query, fields, false)
}

func (m *Matcher) request(method, path, query []byte, fields []http1.Field, decode bool) Request {
	r := Request{m: m, fits: m.always}
	if bytes.IndexByte(path, '%') >= 0 || len(path) > 1 && path[len(path)-1] == '/' || bytes.Contains(path, []byte("//")) {
		path = mergeSlashes(config.AppendPricedPath(make([]byte, 0, 256), path)) // on the stack, unless it is longer
	}
	have := glob.Pairs(path)
	for i := glob.Next(m.pathPairs, 0, have); i < len(m.http); i = glob.Next(m.pathPairs, i+1, have) {
		if m.http[i].holds(method, path, query, fields, decode) {
			r.fits.add(m.http[i].rule)
		}
	}
	for i := 0; m.bodies != nil && i < len(r.fits); i++ {
		r.undecided[i] = r.fits[i] & m.bodies.conditional[i]
		r.fits[i] &^= r.undecided[i]
	}
	return r
}

// mergeSlashes makes one slash of several, in place, as most servers do before they route.
func mergeSlashes(path []byte) []byte {
	merged := path[:0]
	for _, c := range path {
		if c != '/' || len(merged) == 0 || merged[len(merged)-1] != '/' {
			merged = append(merged, c)
		}
	}
	return merged
}

func (c *condition) holds(method, path, query []byte, fields []http1.Field, decode bool) bool {
	return c.path.Matches(path) && c.method.Matches(method) && c.hasParameter(query, decode) && c.hasField(fields)
}

// hasParameter compares the whole query and each parameter, which it may also decode.
func (c *condition) hasParameter(query []byte, decode bool) bool {
	fits := c.query.Matches(query)
	for more := !fits; more && !fits; {
		var parameter []byte
		parameter, query, more = bytes.Cut(query, []byte{'&'})
		fits = c.query.Matches(parameter) || (decode && bytes.ContainsAny(parameter, "%+") && c.fitsDecoded(parameter))
	}
	return fits
}

func (c *condition) fitsDecoded(parameter []byte) bool {
	return c.query.Matches(http1.AppendQueryUnescaped(make([]byte, 0, 2048), parameter)) // on the stack, unless it is longer
}

func (c *condition) hasField(fields []http1.Field) bool {
	if c.header == nil {
		return true
	}
	for _, f := range fields {
		if http1.MatchesAny(c.header, f.Name) && c.value.Matches(f.Value) {
			return true
		}
	}
	return false
}

// NoRule is in place of a rule's index where none fits.
const NoRule = config.MaxCosts + 1 // after that of pushed messages

// Price is that of a request without calls, and the index of its rule.
func (r Request) Price() (p Prices, rule int) {
	without := ruleSet{r.fits[0] &^ r.m.calls[0], r.fits[1] &^ r.m.calls[1]}
	if rule = without.first(); rule < len(r.m.methods) {
		return r.m.prices[rule], rule
	}
	return r.m.prices[len(r.m.methods)], NoRule
}

// HasPathPrice reports whether the request's path has a rule of its own, as a REST route does.
func (r Request) HasPathPrice() bool { return r.fits[0]&r.m.paths[0]|r.fits[1]&r.m.paths[1] != 0 }

// Call is the price of one JSON-RPC call of the request, and its rule likewise.
func (r Request) Call(method []byte) (p Prices, rule int) {
	have := glob.Pairs(method)
	for i := glob.Next(r.m.methodPairs, 0, have); i < len(r.m.methods); i = glob.Next(r.m.methodPairs, i+1, have) {
		if r.fits.has(i) && r.m.FitsCall(i, method) {
			return r.m.prices[i], i
		}
	}
	return r.m.prices[len(r.m.methods)], NoRule
}

// ruleSet has a bit for each rule.
type ruleSet [2]uint64

const ruleSetSize = 128

func (s *ruleSet) add(i int)      { s[i/64] |= 1 << (i % 64) }
func (s *ruleSet) has(i int) bool { return s[i/64]>>(i%64)&1 != 0 }

func (s *ruleSet) set(i int, in bool) {
	if s[i/64] &^= 1 << (i % 64); in {
		s.add(i)
	}
}

// first is the first rule of the set; ruleSetSize if it is empty.
func (s *ruleSet) first() int {
	if s[0] != 0 {
		return bits.TrailingZeros64(s[0])
	}
	return 64 + bits.TrailingZeros64(s[1])
}
