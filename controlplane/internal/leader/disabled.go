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
//
// The mark of a token in a variable or file is that of its place. So the command also closes the values that
// nodes have read there. A closed value refuses only itself, and stays closed once it is replaced.

// CallerClosures returns the names to close to disable a caller or, if token is not empty, only that
// token. It is nil if either is unknown. For one token, the last name is that of its hash, variable or file.
func (l *Leader) CallerClosures(caller, token string) []string {
	return l.callerClosures(caller, token, func([]string) bool { return true })
}

// ClosuresInUse is CallerClosures without the values of a token that was replaced after it was disabled.
// Such a token has an open value at some node. Other nodes may still have the old one, which must stay closed.
func (l *Leader) ClosuresInUse(now time.Time, caller, token string) []string {
	return l.callerClosures(caller, token, func(values []string) bool {
		return !slices.ContainsFunc(values, func(name string) bool { return !l.closures.IsCommanded(now, name) })
	})
}

// NodesLeftClosed lists the live nodes whose value of a token would stay closed after EnableCaller.
func (l *Leader) NodesLeftClosed(now time.Time, caller, token string) []string {
	opened := l.ClosuresInUse(now, caller, token)
	left := slices.DeleteFunc(l.CallerClosures(caller, token), func(name string) bool {
		return slices.Contains(opened, name) || !l.closures.IsCommanded(now, name)
	})
	isLeft := func(value string) bool {
		return slices.Contains(left, wire.CallerClosure(value)) || slices.Contains(left, wire.TokenClosure(value))
	}
	return slices.DeleteFunc(l.live(), func(id string) bool {
		n := l.nodes[id]
		return n == nil || n.inventory == nil || !slices.ContainsFunc(slices.Collect(maps.Values(n.inventory.Secrets)), isLeft)
	})
}

// callerClosures has the names of each token's values only if includes accepts them.
func (l *Leader) callerClosures(caller, token string, includes func(values []string) bool) (names []string) {
	if l.doc == nil || l.doc.Caller(caller) == nil {
		return nil
	}
	c := l.doc.Caller(caller)
	nameOf, tokens, marks := wire.CallerClosure, c.Tokens, c.Marks(caller)
	if token != "" {
		i := c.TokenIndex(token)
		if i < 0 {
			return nil
		}
		nameOf, tokens, marks = wire.TokenClosure, c.Tokens[i:i+1], []string{c.Tokens[i].ID()}
	}
	for _, t := range tokens {
		if values := namesOf(nameOf, l.valueIDs(t)); includes(values) {
			names = append(names, values...)
		}
	}
	return append(names, namesOf(nameOf, marks)...)
}

func namesOf(nameOf func(string) string, marks []string) (names []string) {
	for _, mark := range marks {
		names = append(names, nameOf(mark))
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

// EnableCaller opens the names from ClosuresInUse.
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
		l.closures.Spread(now, namesOf(wire.CallerClosure, l.doc.Caller(caller).Marks(caller)))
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
		for _, name := range l.ClosuresInUse(now, caller, token) {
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
