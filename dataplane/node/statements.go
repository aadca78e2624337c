package node

import (
	"context"
	"maps"
	"slices"

	"apiproxy.internal/shared/config"
)

// followStatements puts in force what providers state about their limits, and tells the operator.
func (n *Node) followStatements(ctx context.Context) {
	var logged map[string]config.Statement
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.state.Closures().Restated():
		}
		n.endStatementsOfFormerKeys()
		stated := n.state.Statements()
		n.capWindows(stated)
		for window, s := range stated {
			if s != logged[window] && s.Limit != s.Configured {
				n.log.Warn("the provider states a limit that differs from the configured one; the lower one is in force, and the status says how to change it",
					"window", window, "stated", s.Limit.String(), "configured", s.Configured.String())
			}
		}
		logged = stated
	}
}

// endStatementsOfFormerKeys is for a standalone node that has restarted with another key.
func (n *Node) endStatementsOfFormerKeys() {
	p := n.current.Load()
	if p != nil && !n.clustered() {
		n.state.Closures().EndStatementsExcept(slices.Collect(maps.Values(p.inventory.Secrets)))
	}
}

func (n *Node) capWindows(stated map[string]config.Statement) {
	n.reloading.Lock()
	defer n.reloading.Unlock()
	p := n.current.Load()
	if p == nil || p.Document.WithStatements(stated) == p.Document {
		return
	}
	if err := n.swap(p.Document, *p); err != nil {
		n.log.Error("a limit that the provider has stated cannot be put in force", "error", err.Error())
	}
}
