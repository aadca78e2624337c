package leader

import (
	"maps"
	"slices"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/wire"
)

// A provider can state a lower limit than the configured one. This statement caps the window, and is
// stored as a closure.

// statements returns the statements in force, by window.
func (l *Leader) statements(now time.Time) map[string]config.Statement {
	all := map[string]config.Statement{}
	for _, c := range l.closures.Closed(now) {
		if window := c.StatedWindow(); window != "" {
			all[window] = config.Statement{Limit: config.Units(c.Stated), Configured: config.Units(c.Configured)}
		}
	}
	return all
}

// withStatements applies the current caps to a new configuration, also to renamed windows. Those would
// otherwise be uncapped until their statements have moved.
func (l *Leader) withStatements(now time.Time, doc *config.Document) *config.Document {
	stated := l.statements(now)
	moved := l.statements(now)
	for _, m := range period.Moves(l.doc, doc) {
		if s, ok := stated[m.From.Window]; ok {
			moved[m.To.Window] = s
		}
	}
	return doc.WithStatements(moved)
}

// endOutdatedStatements ends the caps of windows that were removed, or whose configured limit has changed since the
// provider stated the cap.
func (l *Leader) endOutdatedStatements(now time.Time) {
	stated := l.statements(now)
	if len(stated) == 0 {
		return
	}
	for _, w := range l.doc.Windows() {
		if stated[w.Name].Configured == w.Configured() {
			delete(stated, w.Name)
		}
	}
	for _, window := range slices.Sorted(maps.Keys(stated)) {
		l.closures.Reopen(now, wire.LimitStatement(window))
	}
	if len(stated) > 0 {
		l.storeClosures(now)
	}
}

// endStatementsOfFormerKeys ends the statements for secrets that no live node has any longer.
func (l *Leader) endStatementsOfFormerKeys(now time.Time) {
	ended := false
	for _, c := range l.closures.Closed(now) {
		if c.StatedFor != "" && !l.mayHaveSecret(c.StatedFor) {
			l.closures.Reopen(now, c.Name)
			ended = true
		}
	}
	if ended {
		l.followStatements(now)
		l.storeClosures(now)
		l.tellAll(now)
	}
}

// mayHaveSecret is false if there are live nodes, and each has reported that it lacks the secret.
func (l *Leader) mayHaveSecret(secretID string) bool {
	live := l.live()
	for _, id := range live {
		n := l.nodes[id]
		if n == nil || n.inventory == nil || slices.Contains(slices.Collect(maps.Values(n.inventory.Secrets)), secretID) {
			return true
		}
	}
	return len(live) == 0
}

// followStatements applies the current statements to the windows.
func (l *Leader) followStatements(now time.Time) {
	before := l.doc
	l.doc = before.WithStatements(l.statements(now))
	if l.doc == before {
		return
	}
	l.configureLimits(now)
	l.configurePeriods(now)
	l.reopenRaised(now, before)
}
