// Package closures has what is not used of the accounts at providers, for the whole
// cluster: by the answers of providers, which nodes report, and by the orders of operators.
// It is the leader's half of the nodes' package closure: pure, with the time as an argument.
package closures

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

const (
	// lasting is how long a closure must last to be stored. After a change of the leader
	// nodes report those that are shorter.
	lasting = time.Minute
	// slack is how much longer a report must want a closure to last to be news.
	slack = 100 * time.Millisecond
	// mostOpened is how many that were opened before their time are remembered, for nodes
	// that were away.
	mostOpened = 1000
	// mostClosed bounds what nodes may report.
	mostClosed = 10_000
	maxName    = 256
)

// Closures are those of a cluster. Not safe for simultaneous use.
type Closures struct {
	decided wire.Generation // the newest decision
	epoch   uint64
	all     map[string]closed

	pending []closed        // commands that are not stored yet, oldest first
	applied wire.Generation // the newest command in force
}

type closed struct {
	wire.Closure           // LeftMS is 0
	until        time.Time // zero = until somebody opens it
	opened       bool      // before its time
	trialAt      time.Time // of what a provider has closed
	trials       int
}

func (c *closed) isOver(now time.Time) bool {
	return !c.opened && !c.until.IsZero() && !now.Before(c.until)
}

// New begins an epoch at now with what earlier leaders have stored. All of it is numbered
// again, so that nodes hear it even if the store is older than they are.
func New(now time.Time, epoch uint64, stored wire.StoredClosures) *Closures {
	s := &Closures{decided: stored.Generation, epoch: epoch, all: make(map[string]closed, len(stored.Closures))}
	for _, c := range stored.Closures {
		x := closed{Closure: c.Closure, opened: c.LeftMS == 0}
		if x.LeftMS = 0; !c.Until.IsZero() {
			x.until = now.Add(max(c.Until.Sub(now), 0))
		}
		x.trialAt, x.Trier = now.Add(min(max(c.TrialAt.Sub(now), 0), quota.MaxRetryAfter)), ""
		x.Generation = s.next()
		s.all[c.Name] = x
	}
	return s
}

// next numbers a decision.
func (s *Closures) next() wire.Generation {
	if s.decided.Epoch < s.epoch {
		s.decided = wire.Generation{Epoch: s.epoch}
	}
	s.decided.Gen++
	return s.decided
}

func (s *Closures) put(now time.Time, c wire.Closure, until time.Time) {
	c.Generation, c.Since, c.LeftMS = s.next(), cmp.Or(c.Since, now.UTC().Round(0)), 0
	if !until.IsZero() {
		until = now.Add(until.Sub(now)) // a step of the wall clock moves nothing
	}
	next := closed{Closure: c, until: until, trialAt: now.Add(quota.FirstTrial)}
	if before, ok := s.all[c.Name]; ok && before.holds(now) {
		next.trialAt, next.trials = before.trialAt, before.trials
	}
	if at := trialTime(now, c); at.After(next.trialAt) {
		next.trialAt = at
	}
	s.all[c.Name] = next
}

// expire removes what is over. A command stays as opened: it may have replaced a longer one,
// which a disconnected node still obeys.
func (s *Closures) expire(now time.Time) {
	for name, c := range s.all {
		if c.isOver(now) && c.IsCommand() {
			s.all[name] = closed{Closure: c.Closure, opened: true}
		} else if c.isOver(now) {
			delete(s.all, name)
		}
	}
}

// forget drops the oldest of those that were opened, where there are too many.
func (s *Closures) forget() {
	var opened []closed
	for _, c := range s.all {
		if c.opened {
			opened = append(opened, c)
		}
	}
	slices.SortFunc(opened, func(a, b closed) int { return cmp.Or(b.Since.Compare(a.Since), b.Compare(a.Generation)) })
	for _, c := range opened[min(mostOpened, len(opened)):] {
		delete(s.all, c.Name)
	}
}

// Report takes in what a node reports. changed says that other nodes do not know it yet;
// some of that lasts, and is worth storing. Names that known refuses are ignored.
//
// A command that the store has lost comes back this way. A node can only prolong what is
// closed: it never undoes a command.
func (s *Closures) Report(now time.Time, r *wire.ClosureReport, known func(name string) bool) (changed bool, lasts []wire.StoredClosure) {
	for _, c := range r.New {
		before, exists := s.all[c.Name]
		until := time.Time{}
		if c.LeftMS >= 0 {
			until = now.Add(time.Duration(min(c.LeftMS, maxMS)) * time.Millisecond)
		}
		switch {
		case c.LeftMS == 0, !c.IsCommand() && !known(c.Name), len(c.Name) > maxName, !exists && len(s.all) >= mostClosed:
			continue
		case c.IsCommand() && exists && !c.Since.After(before.Since):
			continue
		case !c.IsCommand() && exists && before.opened && before.Compare(r.Generation) > 0:
			continue // the node has not heard that it was opened
		case c.StatedWindow() != "":
			if c.Stated <= 0 || exists && !before.opened && before.Stated == c.Stated && before.Configured == c.Configured {
				continue
			}
		case exists && !before.opened && before.lastsAs(until):
			if before.IsCommand() || c.TrialMS <= 1 || trialTime(now, c).Sub(before.trialAt) <= time.Second {
				continue
			}
			until = before.until // only the trial is postponed
		}
		s.put(now, wire.Closure{Name: c.Name, Reason: shorten(c.Reason), Author: shorten(c.Author), Since: c.Since, TrialMS: c.TrialMS, Guessed: c.Guessed,
			ErrorCode: shorten(c.ErrorCode), ErrorType: shorten(c.ErrorType),
			Stated: c.Stated, Configured: c.Configured, StatedFor: shorten(c.StatedFor), Message: strings.ToValidUTF8(c.Message[:min(len(c.Message), maxName)], "")}, until)
		changed = true
		if c.IsCommand() || until.IsZero() || until.Sub(now) >= lasting {
			lasts = append(lasts, wire.StoredClosure{Closure: s.all[c.Name].Closure, Until: until})
		}
	}
	return changed, lasts
}

// maxMS is a year: more than any provider says.
const maxMS = int64(365 * 24 * time.Hour / time.Millisecond)

func shorten(reason string) string { return strings.ToValidUTF8(reason[:min(len(reason), 100)], "") }

func (c *closed) lastsAs(until time.Time) bool {
	return c.until.IsZero() || !until.IsZero() && until.Sub(c.until) <= slack
}

// Since are the decisions after one, for a node that has heard that one last.
func (s *Closures) Since(now time.Time, heard wire.Generation) (news []wire.Closure) {
	if s.decided.Compare(heard) <= 0 {
		return nil
	}
	s.expire(now)
	for _, c := range s.all {
		if c.Compare(heard) > 0 {
			news = append(news, c.describe(now))
		}
	}
	return news
}

func (c *closed) describe(now time.Time) wire.Closure {
	d := c.Closure
	if d.TrialMS = 0; c.halfOpen(now) {
		d.TrialMS = max(c.trialAt.Sub(now).Milliseconds()+1, 1)
	}
	switch {
	case c.opened:
	case c.until.IsZero():
		d.LeftMS = -1
	default:
		d.LeftMS = max(int64((c.until.Sub(now)+time.Millisecond-1)/time.Millisecond), 1)
	}
	return d
}

func (c *closed) stored(now time.Time) wire.StoredClosure {
	d := wire.StoredClosure{Closure: c.describe(now), Until: c.until.UTC().Round(0)}
	if c.halfOpen(now) {
		d.TrialAt = c.trialAt.UTC().Round(0)
	}
	return d
}

// Decided is the newest decision.
func (s *Closures) Decided() wire.Generation { return s.decided }

// Closed are all that are closed, by name.
func (s *Closures) Closed(now time.Time) map[string]wire.StoredClosure {
	all := map[string]wire.StoredClosure{}
	for name, c := range s.all {
		if !c.opened && !c.isOver(now) {
			all[name] = c.stored(now)
		}
	}
	return all
}

// Stored is what a later leader needs, with the commands that wait for the store.
func (s *Closures) Stored(now time.Time) wire.StoredClosures {
	out := wire.StoredClosures{Head: wire.Now(), Generation: s.decided}
	s.expire(now)
	all := maps.Clone(s.all)
	for _, c := range s.pending {
		all[c.Name] = c
	}
	for _, c := range all {
		if !c.opened && !c.IsCommand() && !c.until.IsZero() && c.until.Sub(now) < lasting {
			continue
		}
		out.Closures = append(out.Closures, c.stored(now))
	}
	slices.SortFunc(out.Closures, func(a, b wire.StoredClosure) int { return cmp.Compare(a.Name, b.Name) })
	return out
}
