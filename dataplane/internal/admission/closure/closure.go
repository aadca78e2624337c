// Package closure has what is not used of accounts at providers, and until when: windows
// that are used up by the provider's word, keys that it does not accept, accounts that an
// operator has paused. What one node learns from an answer all nodes hear from the leader.
//
// Times are of the node's clock, in nanoseconds.
package closure

import (
	"maps"
	"math"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

// Forever is until somebody opens it.
const Forever = math.MaxInt64

// Closure is one thing that can be closed. Safe for simultaneous use.
type Closure struct {
	set      *Set
	name     string
	until    atomic.Int64 // 0 = it is open
	closedAt atomic.Int64 // the latest response or decision that said so

	bridged atomic.Int64 // see PauseLeft
	skipped atomic.Int64 // how much earlier than until it ends by the time of day; see Shorten

	statement atomic.Pointer[statement] // of a wire.LimitStatement

	// Guarded by the mutex of the set:
	reason   string
	message  string
	names    ErrorNames
	guessed  bool      // see wire.Closure
	author   string    // of the command that has closed it; empty = a provider's response
	since    time.Time // of the newest command
	trial    trial
	news     bool  // the leader may not know it
	reported int64 // the first report that has the news; 0 = none yet
}

// Set has all closures by name. They outlive the configuration. Safe for simultaneous use.
type Set struct {
	notify      func()
	incarnation string // see Join
	led         func(now int64) bool

	mu       sync.Mutex
	closures map[string]*Closure
	restated chan struct{}
	heard    wire.Generation // the newest decision of a leader

	revision uint64 // see Configure
	accounts map[string]*Closure
}

// NewSet makes an empty set. notify is called when there is something to report or to store;
// it must return at once.
func NewSet(notify func()) *Set {
	return &Set{notify: notify, led: func(int64) bool { return false }, closures: make(map[string]*Closure), restated: make(chan struct{}, 1)}
}

// Get is the closure of that name, made at its first use.
func (s *Set) Get(name string) *Closure {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.get(name)
}

func (s *Set) get(name string) *Closure {
	c := s.closures[name]
	if c == nil {
		c = &Closure{set: s, name: name}
		s.closures[name] = c
	}
	return c
}

// IsOpen reports that it is not closed, without a look at the clock; false = see Left.
func (c *Closure) IsOpen() bool { return c.until.Load() == 0 }

// Left is how long it stays closed, or Forever; 0 = it is open.
func (c *Closure) Left(now int64) int64 {
	until := c.until.Load()
	if until == 0 || until == Forever {
		return until
	}
	return max(until-now-c.skipped.Load(), min(until-now, untilTrial), 0)
}

// untilTrial is the time left of a closure that only a jump has ended.
const untilTrial = int64(time.Second)

// slack is how much longer a closure must last to be worth telling: the answers to requests
// that were in flight together say the same a little later each.
const slack = int64(100 * time.Millisecond)

// Close closes it until a time, by an answer of the provider. What is closed for longer
// stays so.
func (c *Closure) Close(now, until int64, reason string) {
	c.CloseStated(now, until, 0, reason)
}

// CloseGuessed is CloseStated where the end is only what the plan assumes.
func (c *Closure) CloseGuessed(now, until int64, stated time.Duration, reason string) {
	c.close(now, until, stated, reason, true)
}

// CloseStated is Close with the wait that the provider has stated, which delays the next trial.
func (c *Closure) CloseStated(now, until int64, stated time.Duration, reason string) {
	c.close(now, until, stated, reason, false)
}

func (c *Closure) close(now, until int64, stated time.Duration, reason string, guessed bool) {
	if until <= now {
		return
	}
	c.set.mu.Lock()
	c.closedAt.Store(max(now, c.closedAt.Load()))
	skipped := c.skipped.Swap(0) // A new refusal replaces the part that a jump has put in doubt.
	before := c.until.Load() - skipped
	if before <= now {
		c.trial.reset(now + int64(quota.FirstTrial))
	}
	if postponed := c.trial.postpone(now, stated); !postponed && skipped == 0 && before > now && until-slack <= before {
		c.set.mu.Unlock()
		return
	}
	if until > before {
		c.guessed = guessed
	}
	c.until.Store(max(until, before))
	c.reason, c.author, c.news, c.reported = reason, "", true, 0
	c.set.mu.Unlock()
	c.set.notify()
}

// Quote notes the provider's words for the Close that follows.
func (c *Closure) Quote(message string) {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	c.message, c.names = message, ErrorNames{}
}

// ErrorNames are error.code and error.type of a provider's refusal. Either may be empty.
type ErrorNames struct{ Code, Type string }

// QuoteNames adds the names of the error to the last Quote.
func (c *Closure) QuoteNames(names ErrorNames) {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	c.names = names
}

// Names returns the names of the error that has closed it.
func (c *Closure) Names() ErrorNames {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	return c.names
}

// Explain appends the provider's words, if there are any, to a text.
func (c *Closure) Explain(text string) string {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	if c.message == "" {
		return text
	}
	return text + " (the provider says: " + c.message + ")"
}

// Report is what a node says to the leader at now.
func (s *Set) Report(now int64) (r wire.ClosureReport) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.Generation = s.heard
	for _, c := range s.closures {
		if c.trial.claim != nil {
			r.Claims = append(r.Claims, c.name)
		}
		if c.news && (c.Left(now) > 0 || c.IsOpen()) {
			r.New = append(r.New, c.describe(now))
			if c.reported == 0 {
				c.reported = now
			}
		}
	}
	return r
}

func (c *Closure) describe(now int64) wire.Closure {
	d := wire.Closure{Name: c.name, LeftMS: leftMS(c.Left(now)), Reason: c.reason, Author: c.author, Message: c.message, Guessed: c.guessed}
	d.ErrorCode, d.ErrorType = c.names.Code, c.names.Type
	if s := c.statement.Load(); s != nil {
		d.Stated, d.Configured = s.Limit, s.Configured
		d.StatedFor = s.SecretID
	}
	if d.IsCommand() {
		d.Since = c.since
	} else if d.LeftMS != 0 && d.Stated == 0 {
		d.TrialMS = max(leftMS(c.trial.at-now), 1)
	}
	return d
}

// All are those that are closed, by name.
func (s *Set) All(now int64) (all []wire.Closure) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.closures)) {
		if c := s.closures[name]; c.Left(now) > 0 {
			all = append(all, c.describe(now))
		}
	}
	return all
}

// Restore closes what All has returned, in a process before or a moment ago.
func (s *Set) Restore(now int64, all []wire.Closure) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range all {
		s.get(d.Name).apply(now, d)
		s.get(d.Name).trial.shared = false
	}
}

// Open opens everything, for a node on its own.
func (s *Set) Open() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.closures {
		c.until.Store(0)
		c.setStatement(nil)
	}
}

func leftMS(left int64) int64 {
	if left > int64(math.MaxInt64)/2 {
		return -1
	}
	return (left + int64(time.Millisecond) - 1) / int64(time.Millisecond)
}

// Answered says that the leader has read the report that was sent at a time, and what it has
// decided since the decision that the report has named.
func (s *Set) Answered(now, sent int64, decided []wire.Closure) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.closures {
		if c.reported != 0 && c.reported <= sent {
			c.news, c.reported = false, 0
		}
	}
	heard := s.heard
	// Closings come first: a key that is bound to its secret must not be open in between.
	decided = slices.Clone(decided)
	sort.SliceStable(decided, func(i, j int) bool { return endOf(now, decided[i]) > endOf(now, decided[j]) })
	for _, d := range decided {
		if d.Compare(heard) <= 0 {
			continue
		}
		if d.Compare(s.heard) > 0 {
			s.heard = d.Generation
		}
		s.get(d.Name).apply(now, d)
	}
}

// apply takes in what somebody else has decided. Only a command makes it shorter.
func (c *Closure) apply(now int64, d wire.Closure) {
	until, before := endOf(now, d), c.until.Load()
	switch {
	case d.StatedWindow() != "":
		c.applyStatement(now, d)
		return
	case !d.IsCommand() && until != 0:
		if c.news && before == 0 {
			return // a trial has succeeded here, and the leader will hear of it
		}
		if c.skipped.Load() > 0 && until-slack <= before {
			return // this node has shortened it, and the leader knows no later end
		}
		c.applyTrialSchedule(now, d, before <= now)
		until = max(until, before)
	case d.IsCommand() && d.Since.Equal(c.since) && d.LeftMS == 0 && c.author == "":
		return // repeated by a new leader, and the provider has closed it since
	case c.author != "" && c.since.After(d.Since) && before > until:
		c.news, c.reported = true, 0 // the leader's store has lost this command
		return
	default:
		c.news, c.since = false, d.Since
		defer c.trial.reset(Forever) // wakes a request, which must see the new state
	}
	if until == 0 && before != 0 && d.Reason == wire.ReasonRenamed {
		c.bridged.Store(before)
	}
	c.reason, c.author, c.message, c.guessed = d.Reason, d.Author, d.Message, d.Guessed
	c.names = ErrorNames{Code: d.ErrorCode, Type: d.ErrorType}
	c.skipped.Store(0)
	c.until.Store(until)
}

// endOf is until when a decision closes its name here.
func endOf(now int64, d wire.Closure) int64 {
	switch {
	case d.LeftMS == 0, d.Secrets != "":
		return 0
	case d.LeftMS < 0 || d.LeftMS > maxMS:
		return Forever
	}
	return now + d.LeftMS*int64(time.Millisecond)
}

// maxMS is more than any provider says, and can be added to the clock.
const maxMS = int64(365 * 24 * time.Hour / time.Millisecond)

// Follow says that the node obeys another leader from now on, which may not know everything
// that the one before knew.
func (s *Set) Follow() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.closures {
		c.news, c.reported, c.trial.shared = c.news || c.until.Load() != 0, 0, false
	}
}
