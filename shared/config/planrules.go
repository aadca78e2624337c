package config

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxBucket is what a token bucket can hold.
const maxBucket = 1e9 * Unit

// MaxCosts is how many rules a plan may have: reports count by rule.
const MaxCosts = 100

// matcherWords have a meaning beside names in the rules of a plan.
var matcherWords = []string{"rpc", "path", "query", "header", "cost", "status", "json", "text"}

// planWord checks the name of a plan, a window, an account or a key.
func (r *report) planWord(path, name string) {
	switch {
	case !isPlanWord(name):
		r.refuse(path, "is not a valid name", "use 1 to 32 of a-z 0-9 -")
	case slices.Contains(matcherWords, name):
		r.refuse(path, "this name is a reserved word in plan rules", "choose another name")
	}
}

// unknown refuses a name that is none of names, which are asked for only as long as
// suggestions are worth their cost.
func (r *report) unknown(path, what, name string, names func() []string) {
	remedy := "correct the name"
	if len(r.problems) < maxSuggested {
		known := names()
		if similar := Nearest(name, known); similar != "" {
			remedy = "did you mean " + child("", similar) + "?"
		} else if len(known) > 0 {
			remedy = "known: " + strings.Join(known[:min(len(known), 10)], ", ")
		}
	}
	r.refuse(path, "there is no such "+what, remedy)
}

func (r *report) windowNamed(path, name string, p *Plan) {
	if _, known := p.Windows[name]; !known {
		r.unknown(path, "window", name, p.WindowNames)
	}
}

func (r *report) plans(doc *Document) {
	for _, name := range sortedKeys(doc.Plans) {
		path := child("plans", name)
		r.planWord(path, name)
		r.plan(path, doc.Plans[name])
	}
	for _, name := range doc.providerNames() {
		r.providerSignals(child(child("providers", name), "signals"), doc.Providers[name].Signals)
		r.isolation(child(child("providers", name), "isolate_failures"), doc.Providers[name].IsolateFailures)
	}
}

func (r *report) plan(path string, p *Plan) {
	if len(p.Windows) == 0 || len(p.Windows) > MaxWindows {
		r.refuse(child(path, "windows"), "a plan has 1 to "+strconv.Itoa(MaxWindows)+" windows", "write `name: {limit: 1000, per: day}` for each")
		return
	}
	if strings.ContainsFunc(p.Unit, notVisible) || p.Unit == "" || len(p.Unit) > 32 {
		r.refuse(child(path, "unit"), "is not a valid unit name", "write a short word such as CU or credits")
	}
	for _, name := range p.WindowNames() {
		at := child(child(path, "windows"), name)
		r.planWord(at, name)
		r.window(at, p.Windows[name])
		r.windowName(at, name, p.Windows[name].Per)
		if p.Windows[name].Enforce != nil {
			r.refuse(child(at, "enforce"), "applies only to budgets and rate limits: the provider enforces its plan anyway", "remove it")
		}
	}
	r.costs(child(path, "costs"), p)
	r.quantities(path, p)
	r.price(child(path, "price"), p.Price)
	r.planUsage(child(path, "usage"), p)
	for _, name := range sortedKeys(p.Charge) {
		at := child(child(path, "charge"), name)
		r.windowNamed(at, name, p)
		if c := p.Charge[name]; (len(c.Except) == 0) == (len(c.Only) == 0) {
			r.refuse(at, "needs except or only", "write the statuses that are not charged, {except: [429]}, or the only ones that are, {only: [200]}")
		}
	}
	if a := p.Actual; a != nil {
		r.header(child(child(path, "actual"), "header"), a.Header)
		if a.Window != "" {
			r.windowNamed(child(child(path, "actual"), "window"), a.Window, p)
		}
	}
	r.counters(child(path, "counters"), p)
	for i := range p.Signals {
		r.signal(item(child(path, "signals"), i), &p.Signals[i], p)
	}
}

func (r *report) stretch(path string, p *Provider) {
	s := p.StretchTTL
	if s == nil {
		return
	}
	paced := s.Auto || r.given(child(path, "max_age"))
	if paced {
		r.pacing(path, p)
	}
	for _, name := range []string{"below", "times"} {
		if !paced && !r.given(child(path, name)) {
			r.refuse(child(path, name), "is missing", "write both, such as {below: 20%, times: 3}")
		}
	}
	switch {
	case p.Plan == "" && len(p.Accounts) == 0:
		r.warn(path, "has no effect without a plan", "set plan, or remove it")
	case p.CacheMode == CacheOff:
		r.warn(path, "has no effect with this cache_mode", "remove it")
	}
}

// item is the path of an element of a list.
func item(path string, i int) string { return path + "[" + strconv.Itoa(i) + "]" }

func (r *report) window(path string, w PlanWindow) {
	for _, field := range []string{"limit", "per"} {
		if !r.given(child(path, field)) {
			r.refuse(child(path, field), "is missing", "write both, such as {limit: 10k, per: month}")
		}
	}
	if r.broken[child(path, "per")] || r.broken[child(path, "shape")] || !r.given(child(path, "per")) {
		return
	}
	length := w.Per.Length()
	switch kind := w.Kind(); {
	case kind == ShapePeriod && length%time.Second != 0:
		r.refuse(child(path, "per"), "a period must be a whole number of seconds", "use another length, or shape: bucket")
	case kind != ShapePeriod && (length == 0 || length > time.Duration(longestBucket)):
		r.refuse(child(path, "shape"), kind+" supports only windows of up to 1m", "remove it: a longer window is a period")
	case kind != ShapePeriod && w.Limit > maxBucket:
		r.refuse(child(path, "limit"), w.Limit.String()+" is out of range", "use 1 to 1G for a window of up to 1m")
	case kind != ShapeRolling && w.Burst > 0:
		r.refuse(child(path, "burst"), "applies only to shape rolling", "remove it; a bucket's burst is its limit")
	case kind == ShapeRolling && w.Limit < 2*Unit && r.given(child(path, "limit")):
		r.refuse(child(path, "shape"), "a limit of one unit cannot be divided into a burst and a refill rate", "remove it: a bucket for one unit has the same effect")
	case w.Burst >= w.Limit && w.Burst > 0:
		r.refuse(child(path, "burst"), "leaves nothing to refill", "use less than the limit, such as a fifth of it")
	case kind == ShapePeriod:
		r.period(path, w)
	case w.At != ClockTime{}:
		r.refuse(child(path, "at"), "applies only to periods", "remove it")
	}
}

func (r *report) period(path string, w PlanWindow) {
	switch {
	case w.At == ClockTime{}:
	case w.Per == PerMonth:
		r.refuse(child(path, "at"), "a month begins when its account renews", "write it there: renews: {day: 15, at: \"00:00\"}")
	case w.At.Weekday > 0 && w.Per.Length() != 7*24*time.Hour:
		r.refuse(child(path, "at"), "only a week begins on a day of the week", "write the time alone")
	}
	if w.OnDisconnect == DisconnectOpen {
		r.refuse(child(path, "on_disconnect"), "a period cannot fail open: requests over its limit are refused or cost money", "remove it")
	}
}

func (r *report) costs(path string, p *Plan) {
	if len(p.Costs) > MaxCosts {
		r.refuse(path, "has more than "+strconv.Itoa(MaxCosts)+" rules, with those that it inherits",
			`combine rules with * or rpc_methods; to inherit none, end the list with a rule for path: "*"`)
		return
	}
	patterns := make([]Cost, len(p.Costs))
	for i := range p.Costs {
		c, at := &p.Costs[i], item(path, i)
		for _, name := range sortedKeys(c.Windows) {
			if _, known := p.Windows[name]; !known {
				r.unknown(child(at, name), "window or pattern", name, func() []string {
					return append(p.WindowNames(), "rpc", "rpc_methods", "http_method", "path", "query", "header", "request_json", "cost", "cost_per", "unpriced")
				})
			}
		}
		if !r.given(child(at, "cost")) && len(c.Windows)+len(c.CostPer) == 0 && !c.Unpriced {
			r.refuse(child(at, "cost"), "is missing", "write what such a request costs, 0 for nothing")
		}
		r.patterns(at, *c)
		r.rpcMethods(child(at, "rpc_methods"), c.RPCMethods)
		patterns[i] = c.Patterns()
		r.reachable(at, patterns[:i], patterns[i])
		r.dear(at, c, p)
	}
}

// dear warns of a price that no window has.
func (r *report) dear(path string, c *Cost, p *Plan) {
	for _, name := range sortedKeys(p.Windows) {
		w := p.Windows[name]
		price, most := c.In(name), w.Limit
		if w.Burst > 0 {
			most = w.Burst
		}
		if most > 0 && price > most {
			r.warn(path, "costs "+price.String()+" of "+name+", which allows at most "+most.String()+" at once: such requests are always refused", "correct the price, or raise the window's limit or burst")
		}
	}
}

func (r *report) header(path, name string) {
	if !isToken(name) {
		r.refuse(path, "is not a valid header name", "use letters, digits and dashes")
	}
}

func (r *report) counters(path string, p *Plan) {
	for i, c := range p.Counters {
		at := item(path, i)
		r.windowNamed(child(at, "window"), c.Window, p)
		if c.Limit == "" && c.Remaining == "" && c.Reset == "" {
			r.refuse(at, "names no header", "write at least one of limit, remaining and reset")
		}
		for _, f := range []struct{ name, header string }{{"limit", c.Limit}, {"remaining", c.Remaining}, {"reset", c.Reset}} {
			if f.header != "" {
				r.header(child(at, f.name), f.header)
			}
		}
		if c.When != nil {
			r.match(child(at, "when"), &c.When.TextMatch)
			r.header(child(child(at, "when"), "at"), c.When.At)
		}
		if c.Reset != "" && c.Format == "" {
			r.refuse(child(at, "format"), "is missing, reset needs it", "write the provider's time format: seconds, epoch, iso, ...")
		}
	}
}

func (r *report) signal(path string, s *Signal, p *Plan) {
	all, unless := s.Conditions()
	if len(all) == 1 && all[0] == (Condition{}) {
		r.refuse(path, "has no condition", "write at least one of status, json, text and header")
	}
	if !r.given(child(path, "means")) {
		r.refuse(child(path, "means"), "is missing", "write what such a response means: slow_down, spent, bad_key, not_in_plan, pending, failure or busy")
		return
	}
	r.condition(path, all[0])
	r.conditions(child(path, "all"), all[1:])
	r.conditions(child(path, "unless"), unless)
	if s.Window != "" {
		r.windowNamed(child(path, "window"), s.Window, p)
	}
	r.signalEffect(path, s, p)
}

// signalEffect checks what belongs to signals that close windows.
func (r *report) signalEffect(path string, s *Signal, p *Plan) {
	closes := s.Means == MeansSlowDown || s.Means == MeansSpent
	if !closes && !r.broken[child(path, "means")] && (s.Window != "" || s.Until != nil || s.Else != 0) {
		r.refuse(path, "window, until and else do not apply to "+s.Means, "remove them; only slow_down and spent close a window")
	}
	if s.Means == MeansSpent && s.Window == "" && p.periods() != 1 {
		r.refuse(child(path, "window"), "is missing: the plan has several windows that could be spent, or none", "specify which window the signal applies to")
	}
	if u := s.Until; u != nil {
		at := child(path, "until")
		switch {
		case (u.Header == "") == (u.JSON == ""):
			r.refuse(at, "needs header or json", "specify where to read the reset time, such as {header: retry-after}")
		case u.Header != "":
			r.header(child(at, "header"), u.Header)
		default:
			r.jsonPath(child(at, "json"), u.JSON)
		}
		if u.Format == "" && u.Header+u.JSON != "" && !strings.EqualFold(u.Header, "retry-after") {
			r.refuse(child(at, "format"), "is missing", "write the provider's time format: seconds, epoch, iso, ...")
		}
	}
}

func (r *report) match(path string, m *TextMatch) {
	if len(m.Is)+len(m.Has)+len(m.Matches) == 0 && !r.broken[child(path, "is")] && !r.broken[child(path, "has")] && !r.broken[child(path, "matches")] {
		r.refuse(path, "has no value to match", "write is, has or matches")
	}
}

func (r *report) jsonPath(path, text string) {
	if !isJSONPath(text) {
		r.refuse(path, "is not a JSON path", "write names with dots between them, such as error.message")
	}
}
