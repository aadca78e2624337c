package controller

import (
	"slices"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

func TestStoredDaysGetRuleNames(t *testing.T) {
	c := startController(t, options(t, t.TempDir()))
	date := usage.Date(time.Now().AddDate(0, 0, -2))
	old := wire.Day{Head: wire.Now(), Usage: []wire.Usage{{Plan: "p", Rule: 0, Requests: 7}}}
	if _, err := c.broker.Bucket(wire.DaysBucket).Put(t.Context(), date, wire.EncodeAt(wire.DaysBucket, date, old)); err != nil {
		t.Fatal(err)
	}
	if err := c.store.NameRules(t.Context(), usage.Rules{"p": {"eth_call"}}); err != nil {
		t.Fatal(err)
	}
	c.usage.Configure(&config.Document{Plans: map[string]*config.Plan{"p": {Costs: []config.Cost{{RPC: "eth_chainId"}, {RPC: "eth_call"}}}}})
	rows, err := c.backend.Usage(t.Context(), usage.Query{By: usage.ByCost, From: date, To: date})
	if err != nil || !slices.Equal(rows, []usage.Row{{Key: "p/1", Rule: "eth_call", Requests: 7, Calls: 7}}) {
		t.Errorf("%+v, %v", rows, err)
	}
}
