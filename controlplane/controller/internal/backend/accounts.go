package backend

import (
	"context"
	"fmt"
	"slices"
	"time"

	"apiproxy.internal/controlplane/internal/httpapi"
	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// SetUsed takes an operator's word for what is used of a window.
func (b *Backend) SetUsed(ctx context.Context, name httpapi.WindowName, used config.Units, author, reason string) (heard func(context.Context) []string, err error) {
	b.orders.Lock()
	defer b.orders.Unlock()
	w, found := b.window(name)
	if !found && name.Caller != "" {
		return nil, fmt.Errorf("%w: %s; apiproxy budgets lists them", httpapi.ErrUnknown, wrongBudgetName(b.Status().Budgets, name))
	}
	if !found {
		return nil, fmt.Errorf("%w: %s; apiproxy accounts or /api/v1/accounts lists them", httpapi.ErrUnknown, wrongAccountName(b.Status().Providers, name))
	}
	if w.Kind != config.Period {
		return nil, fmt.Errorf("%w: the window %s refills continuously; only a window that resets has a total that can be set", httpapi.ErrConflict, w.Of)
	}
	err = b.leading(func() error {
		b.ask(func(l *leader.Leader, now time.Time) { l.SetUsed(now, w.Name, int64(used), author, reason) })
		stored := false
		b.await(ctx, func(l *leader.Leader, _ time.Time) bool {
			stored, _ = l.Correction(w.Name)
			return stored
		})
		if !stored {
			return fmt.Errorf("%w: the nodes have the change, but the next leader may not", httpapi.ErrUncertain)
		}
		if err := b.Store.MirrorPeriods(ctx); err != nil {
			return fmt.Errorf("%w: the change was saved in the store, but not in config.json: %w", httpapi.ErrUncertain, err)
		}
		b.Log.Info("the usage of a window was set", "window", w.Name, "used", used.String(), "author", author)
		return nil
	})
	return func(ctx context.Context) (pending []string) {
		b.await(ctx, func(l *leader.Leader, _ time.Time) bool {
			_, pending = l.Correction(w.Name)
			return pending == nil
		})
		return pending
	}, err
}

// wrongBudgetName says which part of an unknown window's name is wrong.
func wrongBudgetName(budgets []status.Budget, name httpapi.WindowName) string {
	problem := fmt.Sprintf("there is no budget for the caller %.64q", name.Caller)
	for _, budget := range budgets {
		if budget.Caller != name.Caller {
			continue
		}
		if budget.Provider == name.Provider {
			return fmt.Sprintf("the budget %s/%s has no window %.64q", name.Caller, name.Provider, name.Window)
		}
		problem = fmt.Sprintf("%s has no budget at a provider %.64q", name.Caller, name.Provider)
	}
	return problem
}

// wrongAccountName is wrongBudgetName for the window of an account.
func wrongAccountName(providers map[string]status.Provider, name httpapi.WindowName) string {
	provider, exists := providers[name.Provider]
	if !exists {
		return fmt.Sprintf("there is no provider %.64q", name.Provider)
	}
	if !slices.ContainsFunc(provider.Accounts, func(a status.Account) bool { return a.Name == name.Account }) {
		return fmt.Sprintf("%s has no account %.64q", name.Provider, name.Account)
	}
	return fmt.Sprintf("the account %s/%s has no window %.64q", name.Provider, name.Account, name.Window)
}

func (b *Backend) window(name httpapi.WindowName) (w config.Window, found bool) {
	b.ask(func(l *leader.Leader, _ time.Time) {
		if name.Caller != "" {
			w, found = l.BudgetWindow(name.Caller, name.Provider, name.Window)
		} else {
			w, found = l.Window(name.Provider, name.Account, name.Window)
		}
	})
	return w, found
}
