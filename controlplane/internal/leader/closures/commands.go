package closures

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/shared/wire"
)

// An operator's command to close (suspend) or open a name must survive the leader. So Close and Open only
// propose it, Stored includes it, and Commit applies it once it is stored.

// Close proposes to close a name until a time; zero means indefinitely. It replaces any earlier decision,
// even a longer one.
func (s *Closures) Close(now time.Time, name string, until time.Time, author, reason string) {
	s.propose(now, closed{Name: name, Author: author, Reason: reason, until: until})
}

// Open proposes to open a name. For a key, that includes its disabled secrets and those that a provider has
// rejected.
func (s *Closures) Open(now time.Time, name, author, reason string) {
	names := []string{name}
	if ids := s.latest(name).Secrets; ids != "" {
		for id := range strings.SplitSeq(ids, ",") {
			names = append(names, wire.SecretClosure(id))
		}
	}
	for _, other := range s.all {
		if other.RejectedKey() == name {
			names = append(names, other.Name)
		}
	}
	for _, name := range names {
		s.propose(now, closed{Name: name, Author: author, Reason: reason, opened: true})
	}
}

func (s *Closures) propose(now time.Time, c closed) {
	c.Generation, c.Author, c.Since = s.next(), cmp.Or(c.Author, "operator"), now.UTC().Round(0)
	// Commands are ordered by Since, and an earlier leader's clock may have been ahead.
	if before := s.latest(c.Name).Since; !c.Since.After(before) {
		c.Since = before.Add(time.Nanosecond)
	}
	if !c.until.IsZero() {
		c.until = now.Add(c.until.Sub(now))
	}
	s.pending = append(s.pending, c)
}

// latest is a name's state once all commands are stored.
func (s *Closures) latest(name string) closed {
	for _, c := range slices.Backward(s.pending) {
		if c.Name == name {
			return c
		}
	}
	if c, ok := s.all[name]; ok {
		return c
	}
	return closed{opened: true}
}

func (c *closed) holds(now time.Time) bool { return !c.opened && !c.isOver(now) }

// Commit applies the commands that a stored generation includes, and reports whether there
// were any.
func (s *Closures) Commit(stored wire.Generation) (changed bool) {
	for len(s.pending) > 0 && s.pending[0].Compare(stored) <= 0 {
		c := s.pending[0]
		// Number it again: nodes get only generations above the newest that they have, which may have grown
		// meanwhile.
		c.Generation = s.next()
		s.all[c.Name], s.applied, s.pending, changed = c, c.Generation, s.pending[1:], true
	}
	s.forget()
	return changed
}

// Applied is the generation that a node needs to follow all commands in force.
func (s *Closures) Applied() wire.Generation { return s.applied }

// Bind copies a command on a key's name to the key's secrets, so that it survives a rename. From then on the name's
// closure only mirrors theirs, for /status, and lists them in Secrets.
func (s *Closures) Bind(now time.Time, key string, secrets []string) {
	named := s.latest(key)
	mirror := closed{Closure: named.Closure, opened: true}
	var disabled []string
	for _, id := range secrets {
		if named.holds(now) && named.Secrets == "" {
			s.Close(now, wire.SecretClosure(id), named.until, named.Author, named.Reason)
		}
		if c := s.latest(wire.SecretClosure(id)); c.holds(now) {
			mirror, disabled = c, append(disabled, id)
		}
	}
	mirror.Name, mirror.Secrets = key, strings.Join(disabled, ",")
	if mirror.holds(now) != named.holds(now) || (!mirror.opened && (mirror.Secrets != named.Secrets || !mirror.until.Equal(named.until))) {
		s.propose(now, mirror)
	}
}

// Rename moves closures to the new names of their accounts, keys and windows; an empty name means removed. The new
// names close at once, without waiting for the store, because the configuration that has them is stored already.
func (s *Closures) Rename(now time.Time, names map[string]string) {
	names = maps.Clone(names)
	for name, c := range s.all {
		if to := names[c.RejectedKey()]; to != "" {
			names[name] = wire.RejectionClosure(to, path.Base(name))
		}
	}
	var moved []closed
	for _, from := range slices.Sorted(maps.Keys(names)) {
		if c := s.latest(from); c.holds(now) {
			moved = append(moved, c)
			s.propose(now, closed{Name: from, Author: c.Author, Reason: wire.ReasonRenamed, opened: true})
		}
	}
	for _, c := range moved {
		c.Name = names[c.Name]
		if c.Name == "" {
			continue
		}
		// If two names were swapped, the loop above has proposed to open this one.
		s.pending = slices.DeleteFunc(s.pending, func(p closed) bool { return p.Name == c.Name })
		c.Generation, c.Since, c.Trier = s.next(), now.UTC().Round(0), ""
		s.all[c.Name] = c
	}
}

// Commanded lists the names with a prefix that are closed once all commands are stored, sorted and
// without the prefix.
func (s *Closures) Commanded(now time.Time, prefix string) (names []string) {
	for _, c := range slices.AppendSeq(slices.Clone(s.pending), maps.Values(s.all)) {
		if name, ok := strings.CutPrefix(c.Name, prefix); ok {
			c = s.latest(c.Name)
			if c.holds(now) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// IsCommanded reports whether a name is closed once all commands are stored.
func (s *Closures) IsCommanded(now time.Time, name string) bool {
	c := s.latest(name)
	return c.holds(now)
}

// Spread proposes to close all the names if one is closed, until the same time.
func (s *Closures) Spread(now time.Time, names []string) {
	holds := func(name string) bool { return s.IsCommanded(now, name) }
	first := slices.IndexFunc(names, holds)
	if first < 0 {
		return
	}
	c := s.latest(names[first])
	for _, name := range names {
		if !holds(name) {
			s.Close(now, name, c.until, c.Author, c.Reason)
		}
	}
}
