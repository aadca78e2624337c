// Package signal says what a provider's answer means by the rules of its plan: that it was
// asked too fast, that a quota is used up, that a key is bad. An answer is looked into only
// where a rule can fit it.
//
// A Matcher is immutable and safe for simultaneous use. For an answer that no rule fits,
// nothing is allocated unless its body is compressed.
package signal

import (
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/shared/config"
)

// Meaning is what an answer means.
type Meaning uint8

// The meanings. None is that of an ordinary answer.
const (
	None      Meaning = iota
	SlowDown          // too many requests for a short window
	Spent             // a window is used up until its boundary
	BadKey            // the key is not accepted
	NotInPlan         // the account does not have this; a read goes to the next one
	Pending           // still being put together: ask again
	Failure           // the provider failed, whatever the status says
	Busy              // what was asked for, such as one model, is limited or overloaded; the rest is not
	// CallError is a JSON-RPC call's own error with status 500, which is no outage. No signal can have it.
	CallError
)

var meanings = [...]string{
	SlowDown: config.MeansSlowDown, Spent: config.MeansSpent, BadKey: config.MeansBadKey,
	NotInPlan: config.MeansNotInPlan, Pending: config.MeansPending, Failure: config.MeansFailure,
	Busy: config.MeansBusy,
}

// String is the word of the configuration, if that has one; empty for None.
func (m Meaning) String() string {
	if m == CallError {
		return "call_error"
	}
	return meanings[m]
}

// Refused reports that the provider has not done what was asked because of the account or
// its key: another one may be asked for the same, whatever the method.
func (m Meaning) Refused() bool { return m == SlowDown || m == Spent || m == BadKey || m == Busy }

// Signal is a rule that fits an answer.
type Signal struct {
	Means Meaning
	// Windows are those that are closed, by their place in config.ResolvedAccount.Windows.
	Windows []int
	Hint    string

	status      int // 0 = any
	all, unless []clause
	until       *config.Until
	resets      resetHeaders  // where a slow_down may state its wait beside until
	instead     time.Duration // see config.Signal.Else
}

// MaxBody is how long a body may be that is looked into, in bytes as it is sent.
const MaxBody = 16 << 10

// Matcher has the compiled signals of a plan.
type Matcher struct {
	signals  []Signal
	statuses [1000]bool // those that a signal may fit
	// marks are the first names on the way to the values that rules want: a body without
	// any of them need not be read as JSON.
	marks [][]byte
}

// Compile prepares the signals of a plan, behind those of its provider; nil if there are none. A provider's
// pending for status 200 comes last: it describes the form of any error, and the plan may know which one it is.
func Compile(plan *config.Plan, ofProvider ...config.Signal) *Matcher {
	var first, last []config.Signal
	for _, s := range ofProvider {
		if s.Status == 200 && s.Means == config.MeansPending {
			last = append(last, s)
		} else {
			first = append(first, s)
		}
	}
	signals := slices.Concat(first, plan.Signals, last)
	if len(signals) == 0 {
		return nil
	}
	m := &Matcher{}
	for i := range signals {
		s := &signals[i]
		all, unless := s.Conditions()
		m.signals = append(m.signals, Signal{
			Means: Meaning(slices.Index(meanings[:], s.Means)), Windows: windows(plan, s), status: s.Status,
			all: m.compile(all), unless: m.compile(unless),
			until: s.Until, instead: time.Duration(s.Else), Hint: s.Hint, resets: resetsOf(plan, s),
		})
		for status := range m.statuses {
			m.statuses[status] = m.statuses[status] || s.Status == 0 || s.Status == status
		}
	}
	return m
}

// windows are those that a signal closes: the one that it names, else the only period for
// spent, and for slow_down all that are short or, where there is none, the shortest.
func windows(plan *config.Plan, s *config.Signal) (closed []int) {
	if s.Means != config.MeansSlowDown && s.Means != config.MeansSpent {
		return nil
	}
	names := plan.WindowNames()
	for i, name := range names {
		w := plan.Windows[name]
		period := w.Kind() == config.ShapePeriod
		switch {
		case s.Window != "":
			if name == s.Window {
				closed = append(closed, i)
			}
		case s.Means == config.MeansSpent:
			if period {
				closed = append(closed, i)
			}
		case !period || w.Per.Length() > 0 && w.Per.Length() <= time.Minute:
			closed = append(closed, i)
		}
	}
	if len(closed) == 0 {
		closed = []int{len(names) - 1}
	}
	return closed
}

// Answer is what a provider has answered, and to what.
type Answer struct {
	Status int
	Fields []http1.Field
	Body   []byte // whole, as it came; nil if it is not at hand
	Asked  Asked
}

// Looks reports whether the meaning of an answer depends on its body. It should then be
// held in memory if it has at most MaxBody bytes.
func (m *Matcher) Looks(status int, fields []http1.Field) bool {
	if !m.Concerns(status) {
		return false
	}
	for i := range m.signals {
		s := &m.signals[i]
		if s.status != 0 && s.status != status {
			continue
		}
		if slices.ContainsFunc(s.all, clause.readsBody) || slices.ContainsFunc(s.unless, clause.readsBody) || s.until != nil && s.until.JSON != "" {
			return !http1.IsEventStream(fields)
		}
		if len(s.all)+len(s.unless) == 1 && s.all[0].header == nil {
			return false // this one holds
		}
	}
	return false
}

// Concerns reports whether answers of that status may have a meaning.
func (m *Matcher) Concerns(status int) bool {
	return status >= 0 && status < len(m.statuses) && m.statuses[status]
}

// Match is the first signal that fits an answer; nil if none does.
func (m *Matcher) Match(a *Answer) *Signal {
	if !m.Concerns(a.Status) {
		return nil
	}
	return m.match(a, &body{read: len(a.Body) > MaxBody})
}

func (m *Matcher) match(a *Answer, b *body) *Signal {
	for i := range m.signals {
		if s := &m.signals[i]; m.holds(s, a, b) {
			return s
		}
	}
	return nil
}

// MatchCall is Match for the response to one call of a batch, whose body is plain JSON. Providers send
// an error without an id either bare or within a response, so it is matched in both forms. The form
// that fits replaces call.Body.
func (m *Matcher) MatchCall(call *Answer) *Signal {
	short := len(call.Body) <= MaxBody
	var other []byte
	if short && jsonrpc.MayHaveError(call.Body) {
		other = jsonrpc.OtherErrorForm(call.Body)
	}
	s := m.match(call, &body{read: true, marked: short, text: call.Body})
	if s != nil || other == nil || isExecutionError(call.Body) {
		return s
	}
	s = m.match(call, &body{read: true, marked: true, text: other})
	if s != nil {
		call.Body = other
	}
	return s
}

// maxLoneError bounds the body that MatchLoneError reads, in bytes as it is sent.
const maxLoneError = 1 << 10

// MatchLoneError is MatchCall for a whole body that is a JSON-RPC error without an id.
func (m *Matcher) MatchLoneError(a *Answer) *Signal {
	if !m.Concerns(a.Status) || m.marks == nil || len(a.Body) > maxLoneError {
		return nil
	}
	var b body
	b.open(a, nil)
	if !jsonrpc.MayHaveError(b.text) {
		return nil
	}
	call := *a
	call.Body = b.text
	return m.MatchCall(&call)
}

// MatchCalls is Match for each answer in that to a batch of JSON-RPC calls, of which only the
// single ones need to be short. It calls f with those that have a signal, and returns how
// many there are in all; 0 = it is no such answer, or has no signal.
func (m *Matcher) MatchCalls(a *Answer, f func(s *Signal, call *Answer)) (calls int) {
	if !m.Concerns(a.Status) {
		return 0
	}
	var all body
	all.open(a, m.marks)
	if !all.marked && (m.marks == nil || !jsonrpc.MayHaveError(all.text)) {
		return 0
	}
	call := *a
	jsonrpc.Elements(all.text, func(v []byte) bool {
		calls++
		call.Body = v
		if s := m.MatchCall(&call); s != nil {
			f(s, &call)
		}
		return true
	})
	return calls
}
