package config

import (
	"slices"
	"strconv"
	"strings"
)

// Bounds of what is read from bodies.
const (
	MaxQuantities = 8
	maxPlaces     = 8 // of one quantity
	maxPathDepth  = 8
	maxPathName   = 64
)

// Quantity is a number that responses state, such as tokens.
type Quantity struct {
	// At are the paths in JSON where it may be. The last value that is not null counts.
	At []string `json:"at"`
	// Sum are paths whose values in one JSON document are added up, also through arrays. The sum
	// counts where it is more than the value at At.
	Sum []string `json:"sum,omitempty"`
	// Estimate is what is reserved for it; nil = nothing.
	Estimate *Estimate `json:"estimate,omitempty"`
}

// Estimate is the number at one of the paths Request in the request body. Without one it is Else
// and PerRequestByte for each byte of text in that body.
type Estimate struct {
	Request        []string `json:"request,omitempty"`
	PerRequestByte Units    `json:"per_request_byte,omitempty" range:"0..1G"`
	Else           Units    `json:"else,omitempty" range:"0..1G"`
}

// QuantityNames are sorted.
func (p *Plan) QuantityNames() []string { return sortedKeys(p.Quantities) }

// IsMeasured reports whether the price in a window depends on quantities.
func (c *Cost) IsMeasured(window string) bool {
	if len(c.CostPer) == 0 {
		return false
	}
	_, own := c.Windows[window]
	return !own
}

func (r *report) quantities(path string, p *Plan) {
	if len(p.Quantities) > MaxQuantities {
		r.refuse(child(path, "quantities"), "has more than "+strconv.Itoa(MaxQuantities)+" quantities", "use fewer")
	}
	for _, name := range p.QuantityNames() {
		q, at := p.Quantities[name], child(child(path, "quantities"), name)
		if !madeOf(name, lower+"-_", 32) {
			r.refuse(at, "is not a valid name", "use 1 to 32 of a-z 0-9 - _")
		}
		if len(q.At) == 0 && !r.broken[child(at, "at")] {
			r.refuse(child(at, "at"), "is missing", "specify its JSON path in the response, such as [usage.total_tokens]")
		}
		r.bodyPaths(child(at, "at"), q.At)
		r.bodyPaths(child(at, "sum"), q.Sum)
		if q.Estimate != nil {
			r.bodyPaths(child(child(at, "estimate"), "request"), q.Estimate.Request)
		}
		if !slices.ContainsFunc(p.Costs, func(c Cost) bool { _, used := c.CostPer[name]; return used }) {
			r.warn(at, "has no effect: no rule has it in cost_per", "add it to a rule of costs, or remove it")
		}
	}
	for i := range p.Costs {
		r.bodyCost(item(child(path, "costs"), i), &p.Costs[i], p)
	}
}

func (r *report) bodyCost(path string, c *Cost, p *Plan) {
	if c.Patterns().RPC != "" && (c.RequestJSON != nil || c.CostPer != nil) {
		r.refuse(child(path, "rpc"), "cannot be combined with request_json or cost_per", "give JSON-RPC calls a fixed cost")
	}
	for _, name := range sortedKeys(c.CostPer) {
		if _, known := p.Quantities[name]; !known {
			r.unknown(child(child(path, "cost_per"), name), "quantity", name, p.QuantityNames)
		}
	}
	if m := c.RequestJSON; m != nil {
		r.match(child(path, "request_json"), &m.TextMatch)
		r.bodyPath(child(child(path, "request_json"), "at"), m.At)
	}
}

func (r *report) bodyPaths(path string, all []string) {
	if len(all) > maxPlaces {
		r.refuse(path, "has more than "+strconv.Itoa(maxPlaces)+" paths", "use fewer")
	}
	for i, text := range all {
		r.bodyPath(item(path, i), text)
	}
}

func (r *report) bodyPath(path, text string) {
	names := strings.Split(text, ".")
	r.jsonPath(path, text)
	if len(names) > maxPathDepth || slices.ContainsFunc(names, func(name string) bool { return len(name) > maxPathName }) {
		r.refuse(path, "is too long", "use up to 8 names of up to 64 bytes")
	}
}

// Texts are the words as they are compared.
func (w Words) Texts() (all []string) {
	for _, word := range w {
		all = append(all, word.Text)
	}
	return all
}

// bodyPattern is RequestJSON for people; empty without one.
func (c *Cost) bodyPattern() string {
	m := c.RequestJSON
	if m == nil {
		return ""
	}
	return m.At + "=" + strings.Join(slices.Concat(m.Is, m.Has, m.Matches).Texts(), "|")
}
