package config

import "strings"

// Plan is how a provider counts what is used of an account: windows that limit it,
// what requests cost, and what answers say about it.
type Plan struct {
	// Extends names the plan that supplies the fields not given. It is input only: Parse writes
	// those fields out and leaves it empty.
	Extends string `json:"extends,omitempty" bind:"-"`
	// Unit is a word for people, such as CU or credits.
	Unit    string                `json:"unit"`
	Windows map[string]PlanWindow `json:"windows"`
	// Costs are the prices of requests; the first rule that matches holds, and a request
	// that none matches costs 1.
	Costs []Cost `json:"costs,omitzero"`
	// BatchExtra is what a JSON-RPC batch costs beside its calls.
	BatchExtra Units `json:"batch_extra,omitempty" range:"0..1G"`
	// Charge says, by window, which answers are charged; all are where it says nothing.
	Charge map[string]Charge `json:"charge,omitempty"`
	// Actual is where an answer says what the request has cost; nil = nowhere.
	Actual   *Actual   `json:"actual,omitempty"`
	Counters []Counter `json:"counters,omitempty"`
	// Signals say what answers mean; the first that matches holds.
	Signals []Signal `json:"signals,omitempty"`
	// Quantities are what responses state, for Cost.CostPer.
	Quantities map[string]Quantity `json:"quantities,omitempty"`
	// Pushed is nil where messages that the provider pushes on a WebSocket are free.
	Pushed *Pushed `json:"pushed,omitempty"`
	// Price is nil where usage is not shown in money.
	Price *Price `json:"price,omitempty"`
	// Usage is the usage probe of accounts that have none of their own; nil = none.
	Usage *PlanUsage `json:"usage,omitempty"`
}

const defaultUnit = "units"

// How a window gives its units.
const (
	ShapeBucket  = "bucket"  // earns all the time, up to the limit: the limit and what it earns
	ShapeRolling = "rolling" // never more than the limit in any window of that length
	ShapePeriod  = "period"  // the whole limit anew at each boundary
)

// PlanWindow is a limit in units over a time.
type PlanWindow struct {
	Limit Units `json:"limit" range:"1..1000G"`
	Per   Per   `json:"per"`
	// Shape is empty where only one shape can be meant; see Kind and fillShapes.
	Shape string `json:"shape,omitempty" oneof:"bucket rolling period"`
	// Burst is how much of a rolling window's limit may be used at once; 0 = all of it.
	Burst Units `json:"burst,omitempty" range:"1..1000G"`
	// Warn is from which use on there is a warning; 0 = none.
	Warn Percent `json:"warn,omitempty"`
	// WarnAt are further thresholds; nil = none.
	WarnAt *[]Percent `json:"warn_at,omitempty"`
	// At is when periods begin that do not begin at midnight or on a Monday; not for
	// months, which begin when their account renews.
	At ClockTime `json:"at,omitzero"`
	// OnDisconnect and Hold are as those of a Limit; a period is never open.
	OnDisconnect string   `json:"on_disconnect,omitempty" oneof:"share closed open"`
	Hold         Duration `json:"hold,omitempty" range:"1ms..24h"`
	// Enforce is as that of a Limit, and for budgets only.
	Enforce *bool `json:"enforce,omitempty"`
}

// Cost is what the requests cost that fit all its patterns; empty ones fit any. In a
// pattern "*" is any text.
type Cost struct {
	RPC string `json:"rpc,omitempty"` // the method of a JSON-RPC call
	// RPCMethods are the names of several methods, one of which the call must have.
	RPCMethods []string `json:"rpc_methods,omitempty"`
	// HTTPMethod, Path, Query and Header are of the HTTP request. Path is what follows
	// the provider's prefix, from "/" on and without the query. Query is one parameter,
	// "name=value", or the whole query; Header is "name" or "name: value".
	HTTPMethod string `json:"http_method,omitempty"`
	Path       string `json:"path,omitempty"`
	Query      string `json:"query,omitempty"`
	Header     string `json:"header,omitempty"`
	// RequestJSON is about a value in the request body.
	RequestJSON *JSONMatch `json:"request_json,omitempty"`
	// CostPer is added to Cost for each one of a quantity.
	CostPer map[string]Units `json:"cost_per,omitempty" range:"0..1G"`
	// Unpriced marks paid requests whose cost the proxy cannot see. An enforced budget refuses them.
	Unpriced bool `json:"unpriced,omitempty"`
	// Cost is the price in every window that has none of its own in Windows.
	Cost    Units            `json:"cost" range:"0..1G"`
	Windows map[string]Units `json:"-" bind:"rest" range:"0..1G"`
}

// Charge lists statuses: all but these are charged, or only these. For a call of a
// JSON-RPC batch it is the error's code, or 200.
type Charge struct {
	Except []Code `json:"except,omitempty" range:"-100000..100000"`
	Only   []Code `json:"only,omitempty" range:"-100000..100000"`
}

// Code is a status of HTTP, or the code of an error in JSON-RPC.
type Code int

func (c *Code) read(n *node) *Problem {
	positive := *n
	text, negative := strings.CutPrefix(n.text, "-")
	positive.text = text
	var whole int64
	p := readInt(&whole, &positive)
	if negative {
		whole = -whole
	}
	*c = Code(whole)
	return p
}

// Actual names the field of an answer that has the price of the request.
type Actual struct {
	Header string `json:"header"`
	Window string `json:"window,omitempty"` // empty = all windows
}

// Counter names the fields of an answer that tell about a window.
type Counter struct {
	Window    string `json:"window"`
	Limit     string `json:"limit,omitempty"`
	Remaining string `json:"remaining,omitempty"`
	Reset     string `json:"reset,omitempty"`
	// Format is how Reset is written.
	Format string `json:"format,omitempty" oneof:"seconds ms epoch epoch_ms iso http_date datetime duration hms ietf"`
	// When is a header that says which quota the fields describe; nil = always this window.
	When *JSONMatch `json:"when,omitempty"`
}

// What an answer means; docs/reference/signals.md has what follows from each.
const (
	MeansSlowDown  = "slow_down"
	MeansSpent     = "spent"
	MeansBadKey    = "bad_key"
	MeansNotInPlan = "not_in_plan"
	MeansPending   = "pending"
	MeansFailure   = "failure"
	MeansBusy      = "busy"
)

// Signal is what an answer means that fits all its conditions.
type Signal struct {
	Status int        `json:"status,omitempty" range:"100..999"`
	JSON   *JSONMatch `json:"json,omitempty"`
	Text   *TextMatch `json:"text,omitempty"` // of a body that is no JSON
	Header *JSONMatch `json:"header,omitempty"`
	Means  string     `json:"means" oneof:"slow_down spent bad_key not_in_plan pending failure busy"`
	// Window is the one that is meant; empty = all short ones.
	Window string `json:"window,omitempty"`
	// Until is where the answer says for how long; Else holds where it does not.
	Until *Until   `json:"until,omitempty"`
	Else  Duration `json:"else,omitempty" range:"1ms..24h"`
	// All are further conditions that must fit; with one of Unless the signal does not hold.
	All    *[]Condition `json:"all,omitempty"`
	Unless *[]Condition `json:"unless,omitempty"`
	// Hint says what to do about such a response, in its header X-Proxy-Hint and in the log.
	Hint string `json:"hint,omitempty"`
}

// Condition fits a response if all its parts do; they are those of a Signal.
type Condition struct {
	Status int        `json:"status,omitempty" range:"100..999"`
	JSON   *JSONMatch `json:"json,omitempty"`
	Text   *TextMatch `json:"text,omitempty"`
	Header *JSONMatch `json:"header,omitempty"`
	// Path is that of the request, as in a Cost.
	Path *TextMatch `json:"path,omitempty"`
}

// Conditions are those that must all fit, the signal's own first, and those that exclude it.
func (s *Signal) Conditions() (all, unless []Condition) {
	all = []Condition{{Status: s.Status, JSON: s.JSON, Text: s.Text, Header: s.Header}}
	if s.All != nil {
		all = append(all, *s.All...)
	}
	if s.Unless != nil {
		unless = *s.Unless
	}
	return all, unless
}

// TextMatch compares text with words: it is one of Is, has one of Has in it, or fits
// one of the patterns Matches, in which "*" is any text.
type TextMatch struct {
	Is      Words `json:"is,omitempty"`
	Has     Words `json:"has,omitempty"`
	Matches Words `json:"matches,omitempty"`
}

// JSONMatch compares what is at a place: a path such as "error.message" in a JSON body,
// or the name of a header field.
type JSONMatch struct {
	At string `json:"at"`
	TextMatch
}

// Until is where an answer says when a window opens: a header field, or a path in a
// JSON body.
type Until struct {
	Header string `json:"header,omitempty"`
	JSON   string `json:"json,omitempty"`
	Format string `json:"format,omitempty" oneof:"seconds ms epoch epoch_ms iso http_date datetime duration hms ietf"`
}

// MarshalJSON writes the prices of single windows beside the others.
func (c Cost) MarshalJSON() ([]byte, error) {
	type fields Cost
	text, err := encode(fields(c))
	if err != nil || len(c.Windows) == 0 {
		return text, err
	}
	own, err := encode(c.Windows)
	return append(append(text[:len(text)-1], ','), own[1:]...), err
}
