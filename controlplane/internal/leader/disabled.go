package leader

import (
	"maps"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/controlplane/internal/events"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// A disabled caller must stay disabled through a rename, in whichever order a node receives the revision
// and the command. So a command closes (suspends) each of the caller's marks: its name, and hashes of its
// tokens or addresses. Nodes refuse a caller with any closed mark.

// CallerClosures returns the names to close to disable a caller or, if token is not empty, only that
// token. It is nil if either is unknown. For one token, the last name is that of its hash, variable or file.
func (l *Leader) CallerClosures(caller, token string) (names []string) {
	if l.doc == nil || l.doc.Caller(caller) == nil {
		return nil
	}
	c := l.doc.Caller(caller)
	if token == "" {
		marks := c.Marks(caller)
		for _, t := range c.Tokens {
			marks = append(marks, l.valueIDs(t)...)
		}
		for _, mark := range marks {
			names = append(names, wire.CallerClosure(mark))
		}
	} else if i := c.TokenIndex(token); i >= 0 {
		for _, id := range append(l.valueIDs(c.Tokens[i]), c.Tokens[i].ID()) {
			names = append(names, wire.TokenClosure(id))
		}
	}
	return names
}

// valueIDs returns the hashes of the values that nodes have read from a token's variable or file.
func (l *Leader) valueIDs(t config.Token) (ids []string) {
	if t.Value == nil {
		return nil
	}
	name := wire.TokenClosure(t.ID())
	for _, n := range l.nodes {
		if n.inventory != nil && n.inventory.Secrets[name] != "" {
			ids = append(ids, n.inventory.Secrets[name])
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// DisableCaller closes the names from CallerClosures. shown is the caller's name in events.
func (l *Leader) DisableCaller(now time.Time, shown string, names []string, until time.Time, author, reason string) wire.Generation {
	for _, name := range names {
		l.closures.Close(now, name, until, author, reason)
	}
	return l.ordered(now, events.AccountClosed, events.AccountData{Name: wire.CallerClosure(shown), Until: until.UTC(), Author: author, Reason: reason})
}

// EnableCaller is the opposite of DisableCaller.
func (l *Leader) EnableCaller(now time.Time, shown string, names []string, author, reason string) wire.Generation {
	for _, name := range names {
		l.closures.Open(now, name, author, reason)
	}
	return l.ordered(now, events.AccountOpened, events.AccountData{Name: wire.CallerClosure(shown), Author: author, Reason: reason})
}

// bindCallers closes the new marks of a disabled caller, such as its new name or token. It reopens the names of
// callers that the configuration no longer has. Their tokens stay disabled, in case a revision brings them back.
func (l *Leader) bindCallers(now time.Time) {
	closed := l.closures.Commanded(now, wire.CallerClosure(""))
	if len(closed) == 0 || l.doc == nil {
		return
	}
	for _, caller := range slices.Sorted(maps.Keys(l.doc.Callers)) {
		l.closures.Spread(now, l.CallerClosures(caller, ""))
	}
	for _, mark := range closed {
		if !config.IsHashedMark(mark) && l.doc.Caller(mark) == nil {
			l.closures.Open(now, wire.CallerClosure(mark), "", "the caller was removed or renamed")
		}
	}
}

// DisabledCallers are the commands in force, by CALLER and CALLER/TOKEN.
func (l *Leader) DisabledCallers(now time.Time) map[string]wire.StoredClosure {
	closed, all := l.Closed(now), map[string]wire.StoredClosure{}
	if l.doc == nil || len(closed) == 0 {
		return all
	}
	note := func(caller, token string) {
		for _, name := range l.CallerClosures(caller, token) {
			if c, ok := closed[name]; ok {
				all[strings.TrimSuffix(caller+"/"+token, "/")] = c
			}
		}
	}
	note(config.Anonymous, "")
	for name, c := range l.doc.Callers {
		note(name, "")
		for i := range c.Tokens {
			note(name, c.TokenName(i))
		}
	}
	return all
}
