package backend

import (
	"context"
	"fmt"
	"slices"
	"time"

	"apiproxy.internal/controlplane/internal/httpapi"
	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// Suspend takes an account, a key, a node, a caller or a token out of use, or brings it back.
func (b *Backend) Suspend(ctx context.Context, h httpapi.Holder, out bool, s httpapi.Suspension) (heard func(context.Context) []string, err error) {
	meant := b.sourceOf(h)
	b.orders.Lock()
	defer b.orders.Unlock()
	if !out && (h.Caller != "" || h.Key != "") { // It waits under the lock, or it could undo a later command.
		b.awaitNodes(ctx, func(l *leader.Leader, now time.Time) bool { return !l.AwaitsSecrets(now) })
	}
	command, err := b.commandOn(h, out, s)
	if err != nil {
		return nil, err
	}
	if meant != "" && b.sourceOf(h) != meant { // Unnamed keys and tokens are numbered, so a removal shifts their names.
		return nil, fmt.Errorf("%w: the configuration has changed meanwhile, and this name means another secret; check it, and repeat the command", httpapi.ErrConflict)
	}
	var decided wire.Generation
	err = b.leading(func() error {
		stored := false
		b.ask(func(l *leader.Leader, now time.Time) { decided = command(l, now) })
		b.await(ctx, func(l *leader.Leader, _ time.Time) bool {
			stored = l.AreClosuresStored(decided)
			return stored
		})
		if !stored {
			return fmt.Errorf("%w: the store has not confirmed the change, which may still take effect; check the state or repeat the command", httpapi.ErrUncertain)
		}
		return nil
	})
	return func(ctx context.Context) (pending []string) {
		b.await(ctx, func(l *leader.Leader, _ time.Time) bool {
			pending = l.ClosuresPending(decided)
			return pending == nil
		})
		return pending
	}, err
}

// sourceOf identifies the key or token that h names in the revision in force. It is empty for anything else.
func (b *Backend) sourceOf(h httpapi.Holder) (source string) {
	b.ask(func(l *leader.Leader, _ time.Time) {
		if names := l.CallerClosures(h.Caller, h.Token); h.Token != "" && names != nil {
			source = names[len(names)-1] // The others are those of its values.
		}
		account, _ := l.Account(h.Provider, h.Account)
		for _, k := range account.Keys {
			for _, ref := range []*config.SecretRef{k.Auth.Value, k.Auth.Username, k.Auth.Password} {
				if k.Name == h.Key && ref != nil {
					source += ref.Env + "\x00" + ref.File + "\x00"
				}
			}
		}
	})
	return source
}

// commandOn is what the leader has to do for Suspend.
func (b *Backend) commandOn(h httpapi.Holder, out bool, s httpapi.Suspension) (func(*leader.Leader, time.Time) wire.Generation, error) {
	if h.Caller != "" {
		return b.commandOnCaller(h, out, s)
	}
	name, err := b.closureOf(h)
	if err == nil && !out {
		b.ask(func(l *leader.Leader, now time.Time) {
			if !l.CanOpen(now, name) {
				err = httpapi.ErrNoNode
			}
		})
	}
	return func(l *leader.Leader, now time.Time) wire.Generation {
		if out {
			return l.Close(now, name, s.Until, s.Author, s.Reason)
		}
		return l.Open(now, name, s.Author, s.Reason)
	}, err
}

// closureOf is under which name the nodes know what can be taken out of use.
func (b *Backend) closureOf(h httpapi.Holder) (string, error) {
	if h.Node != "" {
		known := false
		b.ask(func(l *leader.Leader, _ time.Time) { known = l.HasNode(h.Node) })
		if !known {
			return "", fmt.Errorf("%w: no node has the id %q", httpapi.ErrUnknown, h.Node)
		}
		return wire.NodeClosure(h.Node), nil
	}
	var account config.ResolvedAccount
	found := false
	leads := b.ask(func(l *leader.Leader, _ time.Time) { account, found = l.Account(h.Provider, h.Account) })
	switch {
	case !leads:
		return "", httpapi.ErrDeposed
	case !found:
		return "", fmt.Errorf("%w: no provider with a plan has the account %.80q; apiproxy accounts lists them", httpapi.ErrUnknown, h.Provider+"/"+h.Account)
	case h.Key == "":
		return wire.AccountClosure(account.Name), nil
	case !slices.ContainsFunc(account.Keys, func(k config.AccountKey) bool { return k.Name == h.Key }):
		return "", fmt.Errorf("%w: the account has no key of this name; apiproxy keys lists them", httpapi.ErrUnknown)
	}
	return wire.KeyClosure(account.Name, h.Key), nil
}
