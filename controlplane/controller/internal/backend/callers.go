package backend

import (
	"fmt"
	"path"
	"strings"
	"time"

	"apiproxy.internal/controlplane/internal/httpapi"
	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/shared/wire"
)

// DisabledCallers are the commands on callers and tokens that are in force.
func (b *Backend) DisabledCallers() map[string]httpapi.Suspension {
	all := map[string]httpapi.Suspension{}
	b.ask(func(l *leader.Leader, now time.Time) {
		for name, c := range l.DisabledCallers(now) {
			all[name] = httpapi.Suspension{Author: c.Author, Reason: c.Reason, Until: c.Until}
		}
	})
	return all
}

// commandOnCaller is what the leader has to do to disable or enable a caller or a token.
func (b *Backend) commandOnCaller(h httpapi.Holder, out bool, s httpapi.Suspension) (func(*leader.Leader, time.Time) wire.Generation, error) {
	shown, known, isPossible := path.Join(h.Caller, h.Token), false, false
	var leftClosed []string
	if !b.ask(func(l *leader.Leader, now time.Time) {
		known, isPossible = l.CallerClosures(h.Caller, h.Token) != nil, out || l.CanEnableCaller(now, h.Caller, h.Token)
		if !out {
			leftClosed = l.NodesLeftClosed(now, h.Caller, h.Token)
		}
	}) {
		return nil, httpapi.ErrDeposed
	}
	if !known {
		return nil, fmt.Errorf("%w: no caller or token has this name; apiproxy callers list shows them", httpapi.ErrUnknown)
	}
	if !isPossible {
		return nil, httpapi.ErrNoNode
	}
	if len(leftClosed) > 0 {
		return nil, fmt.Errorf("%w: the nodes have different values of a token, and the disabled one would still be refused at %s; "+
			"finish or undo the rotation, so that all nodes have the same value, and try again", httpapi.ErrConflict, strings.Join(leftClosed, ", "))
	}
	return func(l *leader.Leader, now time.Time) wire.Generation {
		if out {
			return l.DisableCaller(now, shown, l.CallerClosures(h.Caller, h.Token), s.Until, s.Author, s.Reason)
		}
		return l.EnableCaller(now, shown, l.ClosuresInUse(now, h.Caller, h.Token), s.Author, s.Reason)
	}, nil
}
