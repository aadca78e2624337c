package statusview

import (
	"slices"
	"testing"
	"time"

	"apiproxy.internal/shared/status"
)

func TestEveryClosureIsVisible(t *testing.T) {
	now := time.Date(2026, 3, 9, 10, 0, 0, 0, time.UTC)
	ending := status.Window{Limit: 100, Used: 84, Forecast: new(now.Add(23 * time.Minute)), ResetsAt: new(now.AddDate(0, 0, 20))}
	for _, row := range []struct {
		account      status.Account
		health, note string
	}{
		{status.Account{State: status.AccountSpent}, "spent", "Quota of the account spent"},
		{status.Account{State: status.AccountPaused}, "paused", "No account can serve"},
		{status.Account{State: status.AccountThrottled}, "throttled", "Account throttled"},
		{status.Account{State: status.AccountOK, Breaker: &status.Breaker{State: "open"}}, "breaker open", "No account can serve"},
		{status.Account{State: status.AccountOK, Windows: []status.Window{ending}}, "healthy", "Quota runs out early"},
	} {
		p := status.Provider{State: "closed", SuccessRatio: 1, Accounts: []status.Account{row.account}}
		notes := problemNotes(english, &status.Document{GeneratedAt: now, Providers: map[string]status.Provider{"p": p}})
		if _, health := english.health(&p); health != row.health || !slices.ContainsFunc(notes, func(n note) bool { return n.What == row.note }) {
			t.Errorf("%+v: %s, %v", row, health, notes)
		}
	}
}
