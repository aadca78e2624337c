package commands

import (
	"strings"
	"testing"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/status"
)

func TestAccountsNoteWindowsWithoutStandbyShares(t *testing.T) {
	accounts := []client.Account{{Provider: "zerion",
		Name:    "default",
		State:   status.AccountOK,
		Windows: []status.Window{{Name: "day", Limit: 300}, {Name: "second", Limit: 1, NoStandby: 2}}}}
	var out strings.Builder
	err := drawTo(&out, func(to *table) { drawAccounts(to, accounts) })
	if err != nil {
		t.Fatal(err)
	}
	const want = "zerion/default, second: too small to give each node a standby share. Without a controller, 2 of the nodes would refuse all requests.\n"
	if got := out.String(); !strings.HasSuffix(got, want) || strings.Count(got, "standby") != 1 {
		t.Errorf("got:\n%swant only this note:\n%s", got, want)
	}
}

func TestLostTotalIsNotBlamedOnTheProvider(t *testing.T) {
	month := status.Window{Name: "month", Limit: 300, Closed: &status.Closed{Reason: "total_unknown"}}
	var out strings.Builder
	err := drawTo(&out, func(to *table) {
		drawAccounts(to, []client.Account{{Provider: "zerion", Windows: []status.Window{month}}})
	})
	if err != nil || !strings.Contains(out.String(), "the total was lost") || strings.Contains(out.String(), "provider") {
		t.Errorf("%v:\n%s", err, &out)
	}
}
