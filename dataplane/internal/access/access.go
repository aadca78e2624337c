// Package access decides whether a caller may send a request: by its allow and deny rules, and by
// the unpriced rules of the provider's plans. Package price matches the rules.
//
// A price may be a little wrong, but a refusal must not depend on how a request is spelled. So a
// request has to pass in every reading that an upstream might have of it.
package access

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/metering"
	"apiproxy.internal/dataplane/internal/metering/price"
	"apiproxy.internal/dataplane/internal/sys/memlimit"
)

// Policy is what one caller may send to one provider. Each list has to let a request pass. It is
// immutable and safe for simultaneous use.
type Policy []*List

// Content is what follows the head of a request.
type Content uint8

// The contents.
const (
	Nothing   Content = iota
	Body              // a body, which a rule may want to read as JSON
	Calls             // a JSON-RPC call or batch, as a body or on a WebSocket
	Handshake         // messages, which are checked when they come
	Message           // a message on a WebSocket that is no JSON-RPC
)

// Pending is the part of a decision that depends on the body.
type Pending struct {
	open []candidates
	// reader is a list that needs the body, as JSON or as a form.
	reader *List
	copies memlimit.Claim
}

const (
	severalOverrides = "the request cannot be checked against the caller's rules: it has conflicting method overrides; send only one"
	sentAsForm       = "it is sent as a form; send JSON with Content-Type: application/json"
)

// candidates are the rules of a list that may be the first to fit in one reading of a request. The
// last one fits whatever the body is, and may be price.NoRule.
type candidates struct {
	list   *List
	folded bool
	rules  []int
	// perMessage says that the body is a message batch.
	perMessage bool
	// mayBeREST is that of the request, see metering.Request.
	mayBeREST bool
}

// Check decides on the head of a request. It returns the reason for a refusal, or what depends on
// the body, or neither if the request may be sent.
func (p Policy) Check(q *metering.Request, content Content) (pending *Pending, denial *Denial) {
	readings, ok := readingsOf(q, nil)
	if !ok {
		return nil, &Denial{Reason: severalOverrides}
	}
	var open []candidates
	var reader *List
	hasForm := (content == Body || content == Calls) && metering.DeclaresForm(q.Fields)
	for _, l := range p {
		if l.kind == unpriced && content == Message { // Such messages have no price, so the handshake has decided.
			continue
		}
		for i := range readings {
			r := &readings[i]
			c := l.candidates(r, content)
			if content == Body && l.kind != unpriced && r.messagesPath() != nil {
				c = l.batchCandidates(*r)
			}
			switch {
			case !slices.ContainsFunc(c.rules, l.passes):
				return nil, l.reason(c.rules[len(c.rules)-1], "this request")
			case content != Handshake && slices.ContainsFunc(c.rules, l.refuses):
				open, reader = append(open, c), cmp.Or(reader, l)
			case hasForm && r.folded && l.readsForm(r):
				reader = cmp.Or(reader, l)
			}
		}
	}
	if reader == nil {
		return nil, nil
	}
	pending = &Pending{open: open, reader: reader}
	if content != Message && isCoded(readings[1].fields) {
		return nil, pending.Unreadable("it is compressed or not in UTF-8; send plain JSON")
	}
	return pending, nil
}

// Body decides on the whole body as JSON. It returns the reason for a refusal, or nothing.
func (p *Pending) Body(body []byte, fields []http1.Field, memory *memlimit.Memory) (denial *Denial) {
	if p == nil || p.open == nil {
		return nil
	}
	if isForm(body, fields) {
		return p.Unreadable(sentAsForm)
	}
	p.copies.Of = memory
	place, what := 0, "this request"
	for text, inBatch := range documents(body) {
		place++
		if inBatch {
			what = fmt.Sprintf("element %d of the batch", place)
		}
		denial = p.check(&document{text: text, copies: &p.copies}, what)
		p.copies.Release()
		if denial != nil {
			return denial
		}
	}
	return nil
}

// check returns the reason of the first list that refuses a document, which it calls what.
func (p *Pending) check(d *document, what string) (denial *Denial) {
	if d.text == nil {
		return p.Unreadable(errNoObject.Error())
	}
	for _, c := range p.open {
		if c.perMessage {
			denial = c.checkMessages(d, what)
		} else {
			denial = c.check(d, what)
		}
		if denial != nil {
			return denial
		}
	}
	return nil
}

// Unreadable is the reason for refusing a body that cannot be checked.
func (p *Pending) Unreadable(why string) *Denial { return p.reader.unreadable(why) }

func (c *candidates) check(d *document, what string) (denial *Denial) {
	rule, err := c.first(d)
	switch {
	case err != nil:
		return c.list.failed(err)
	case c.list.refuses(rule):
		denial = c.list.reason(rule, what)
		denial.Reason += c.pricedAlternative(rule)
	}
	return denial
}

// pricedAlternative tells the caller of a value in the body that would give an unpriced request a price. That is
// the condition of an earlier rule for the same path.
func (c *candidates) pricedAlternative(refusing int) string {
	rules := c.list.rules
	for _, rule := range c.rules[:slices.Index(c.rules, refusing)] {
		condition := rules[rule].RequestJSON
		isPriced := c.list.kind == unpriced && c.list.passes(rule) && rules[rule].Path == rules[refusing].Path
		if isPriced && condition != nil && len(condition.Is) > 0 {
			return fmt.Sprintf("; or set %s to %s in the request, which is priced", condition.At, condition.Is.Texts()[0])
		}
	}
	return ""
}

// first is the first rule that fits a document.
func (c *candidates) first(d *document) (int, error) {
	for _, rule := range c.rules[:len(c.rules)-1] {
		fits, err := c.fits(rule, d)
		if fits || err != nil {
			return rule, err
		}
	}
	return c.rules[len(c.rules)-1], nil
}

func (c *candidates) fits(rule int, d *document) (bool, error) {
	m, r := c.list.matcher(c.folded), &c.list.rules[rule]
	if r.RPC != "" {
		if c.isForCallsOnly(rule) && d.hasForeignMember() {
			return false, nil
		}
		found := d.at("method")
		method := found.text
		if c.folded {
			method = strings.ToLower(strings.TrimSpace(method))
		}
		if found.err != nil || !m.FitsCall(rule, []byte(method)) {
			return false, found.err
		}
	}
	if r.RequestJSON == nil {
		return true, nil
	}
	v := d.at(r.RequestJSON.At)
	return v.exists && (m.FitsValue(rule, []byte(v.text)) || (v.number != "" && m.FitsValue(rule, []byte(v.number)))), v.err
}

// isForCallsOnly reports whether a rule on rpc fits only a POST without foreign members. Otherwise a
// member "method" would open a REST route that the rule does not name.
func (c *candidates) isForCallsOnly(rule int) bool {
	return c.mayBeREST && c.list.passes(rule) && !price.NamesPath(c.list.rules[rule].Path)
}

// candidates finds those of a reading.
func (l *List) candidates(r *reading, content Content) candidates {
	c, m := candidates{list: l, folded: r.folded, mayBeREST: r.mayBeREST}, l.matcher(r.folded)
	seesCalls, seesValues := content == Calls, content != Nothing
	switch {
	case l.kind == unpriced: // These fit as they do for the price.
		seesValues = content == Body
	case content == Handshake:
		seesCalls = true
	}
	for _, rule := range m.Literal(r.method, r.path, r.query, r.fields).Candidates() {
		onCall, onValue := l.rules[rule].RPC != "", l.rules[rule].RequestJSON != nil
		if (onCall && !seesCalls) || (onValue && !seesValues) || (l.kind == allow && r.contradicts(m, rule)) {
			continue
		}
		if onCall && c.isForCallsOnly(rule) && string(r.method) != "POST" {
			continue
		}
		c.rules = append(c.rules, rule)
		if !onCall && !onValue {
			return c
		}
	}
	c.rules = append(c.rules, price.NoRule)
	return c
}

// contradicts reports whether the upstream might read another value than the one that fits a rule.
func (r *reading) contradicts(m *price.Matcher, rule int) bool {
	return m.Contradicts(rule, r.query, r.fields[:r.whole]) || slices.ContainsFunc(r.rivals, func(query []byte) bool {
		return !slices.Contains(m.Literal(r.method, r.path, query, r.fields).Candidates(), rule)
	})
}
