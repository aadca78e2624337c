package commands

import (
	"io"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestNetworks(t *testing.T) {
	for _, row := range [][3]string{
		{"https://eth-mainnet.g.alchemy.com", "base-mainnet", "https://base-mainnet.g.alchemy.com"},
		{"https://mainnet.infura.io:8443/x", "sepolia", "https://sepolia.infura.io:8443/x"},
		{"https://eth-mainnet.g.alchemy.com", "other.example/", ""},
		{"https://example.org", "base", ""},
		{"http://127.0.0.1:9100", "base", ""},
	} {
		if got, err := atNetwork(row[0], row[1]); got != row[2] || (err == nil) != (got != "") {
			t.Errorf("%s at %s: %q, %v", row[0], row[1], got, err)
		}
	}
	s := newShell(t)
	for line, says := range map[string]string{
		"base --network base-mainnet":                      "--like",
		"base --like alchemy":                              "--network",
		"base --like alchemy --network base preset=zerion": "either",
	} {
		if code, _, errors := s.run("providers add " + line); code != Misused || !strings.Contains(errors, says) {
			t.Errorf("%s: %d %s", line, code, errors)
		}
	}
}

func TestLikeSharesEveryKindOfAccount(t *testing.T) {
	const keys = "keys: [{value_env: A}]"
	for original, want := range map[string]string{ // the names of the copy's accounts in the cluster
		"preset: alchemy-free":                               "my-rpc-2",
		"preset: zerion-developer":                           "my-rpc-2",
		"preset: alchemy":                                    "",
		"preset: alchemy-free, accounts: {a: {use: my-rpc}}": "my-rpc",
		"preset: alchemy-free, order: [spare, b], accounts: {a: {" + keys + "}, b: {plan: alchemy-payg, renews: {day: 5}, keys: [{value_env: B}]}," +
			"spare: {upstream: 'https://example.org', keys: [{value_env: C}]}}": "my-rpc-b my-rpc-a",
	} {
		doc, _, err := config.Parse([]byte("accounts: {my-rpc: {plan: alchemy-free, keys: [{value_env: OTHER}]}}\nproviders: {my_rpc: {" + original + "}}"))
		if err != nil {
			t.Fatal(err)
		}
		a := &app{Err: io.Discard}
		patch, err := a.likePatch(doc, "base", "my_rpc", "base-mainnet", object{"retry": object{"times": 7}})
		if err != nil {
			t.Fatal(err)
		}
		after, _, err := config.Parse(encode(overridden(asObject(doc), asObject(patch))))
		if err != nil {
			t.Fatalf("%s: %v", original, err)
		}
		var names []string
		for _, account := range after.ProviderAccounts("base") {
			names = append(names, account.Name)
		}
		added := after.Providers["base"]
		if got := strings.Join(names, " "); got != want || len(after.Windows()) != len(doc.Windows()) {
			t.Errorf("%s: accounts %q, want %q; %d windows became %d", original, got, want, len(doc.Windows()), len(after.Windows()))
		}
		if !strings.HasPrefix(added.Upstream, "https://base-mainnet.") || added.Retry != (config.Retry{Times: 7, Delay: doc.Providers["my_rpc"].Retry.Delay}) {
			t.Errorf("%s: %+v", original, added)
		}
	}
}

func TestLikeCopiesRulesAndNamesBudgets(t *testing.T) {
	doc, _, err := config.Parse([]byte(`
providers: {eth: {preset: alchemy-free}}
callers:
  job: {allow: {eth: [{rpc: "eth_*"}]}, deny: {eth: [{request_json: {at: id, is: 1}}]}, budgets: {eth: {day: {limit: 9000, per: day}}}}
  web: {providers: [eth]}`))
	if err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	a := &app{Err: &said}
	patch, err := a.likePatch(doc, "base", "eth", "base-mainnet", object{})
	if err != nil {
		t.Fatal(err)
	}
	after, warnings, err := config.Parse(encode(overridden(asObject(doc), asObject(patch))))
	if err != nil {
		t.Fatal(err)
	}
	for _, rules := range []map[string][]config.RequestRule{after.Callers["job"].Allow, after.Callers["job"].Deny} {
		if len(rules["base"]) != 1 || string(encode(rules["base"])) != string(encode(rules["eth"])) {
			t.Errorf("the rules are %s", encode(rules))
		}
	}
	if !strings.Contains(string(encode(warnings)), "budgets set job/base") || !strings.Contains(said.String(), "web may not use base") {
		t.Errorf("it says %s, and the configuration %v", &said, warnings)
	}
}
