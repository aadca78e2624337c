package document

import (
	"testing"

	"apiproxy.internal/shared/config"
)

// A command leads to the same document as a file that has its settings from the start.
func TestCommandMeansWhatAFileMeans(t *testing.T) {
	const (
		up      = "upstream: 'http://127.0.0.1:1'"
		alchemy = "providers: {a: {preset: alchemy-free}}\n"
		mine    = "costs: [{rpc: mine, cost: 7}]"
		teapot  = "signals: [{status: 418, means: failure}]"
	)
	provider := func(settings string) string { return "providers: {p: {" + settings + "}}" }
	window := func(fields string) string { return "plans: {p: {windows: {w: {" + fields + "}}}}" }
	for _, row := range []struct{ before, patch, want string }{
		{"providers: {}", provider(up), provider(up)},
		{provider(up), provider("cache_ttl: 5s"), provider(up + ", cache_ttl: 5s")},
		{provider(up), provider("protocol: jsonrpc"), provider(up + ", protocol: jsonrpc")},
		{provider(up), provider("preset: zerion"), provider("preset: zerion")},
		{provider(up), provider("cache_bypass: [/a]"), provider(up + ", cache_mode: rfc9111, cache_bypass: [/a]")},
		{provider(up + ", cache_mode: default"), provider("max_wait: 1s"), provider(up + ", cache_mode: default, max_wait: 1s")},
		{provider("preset: openai"), provider("cache_ttl: 5s"), provider("preset: openai, cache_ttl: 5s")},
		{provider("preset: zerion"), provider("plan: ''"), provider("preset: zerion, plan: ''")},
		{provider("preset: zerion, plan: ''"), provider("preset: zerion-demo"), provider("preset: zerion-demo")},

		{"{}", window("limit: 10, per: 1m"), window("limit: 10, per: 1m")},
		{window("limit: 10, per: 1m"), window("limit: 1"), window("limit: 1, per: 1m")},
		{window("limit: 1, per: 1m"), window("limit: 10"), window("limit: 10, per: 1m")},
		{window("limit: 10, per: 1m"), window("per: day"), window("limit: 10, per: day")},
		{window("limit: 10, per: 1m, shape: bucket"), window("limit: 20"), window("limit: 20, per: 1m, shape: bucket")},
		{window("limit: 10, per: 1m, shape: bucket"), window("per: minute"), window("limit: 10, per: minute")},

		{provider("preset: zerion, cache_bypass: [/a]"), provider("cache_bypass: [/b]"), provider("preset: zerion, cache_bypass: [/b]")},
		{provider("preset: zerion"), provider("cache_bypass: []"), provider("preset: zerion, cache_bypass: []")},
		{provider("preset: zerion, cache_bypass: []"), provider("max_wait: 1s"), provider("preset: zerion, cache_bypass: [], max_wait: 1s")},
		{provider("preset: zerion"), provider("cache_key: {add: [X-A]}, " + teapot), provider("preset: zerion, cache_key: {add: [X-A]}, " + teapot)},
		{"providers: {}", provider("preset: zerion, cache_bypass: [/b]"), provider("preset: zerion, cache_bypass: [/b]")},
		{alchemy, "plans: {alchemy-free: {" + mine + ", " + teapot + "}}", alchemy + "plans: {alchemy-free: {" + mine + ", " + teapot + "}}"},
		{alchemy, "plans: {alchemy-free: {costs: []}}", alchemy + "plans: {alchemy-free: {costs: []}}"},
		{"{}", "plans: {p: {extends: alchemy-free, " + mine + "}}", "plans: {p: {extends: alchemy-free, " + mine + "}}"},
		{"plans: {p: {extends: alchemy-free}}", "plans: {p: {" + mine + "}}", "plans: {p: {extends: alchemy-free, " + mine + "}}"},
		{"plans: {p: {extends: openai-tier-1}}", "plans: {p: {costs: [{path: /a, cost: 1}]}}", "plans: {p: {extends: openai-tier-1, costs: [{path: /a, cost: 1}]}}"},
		{"plans: {p: {unit: CU, windows: {w: {limit: 9, per: day}}}}", "plans: {p: {" + mine + "}}", "plans: {p: {unit: CU, windows: {w: {limit: 9, per: day}}, " + mine + "}}"},
	} {
		before, _, err := config.Parse([]byte(row.before))
		if err != nil {
			t.Fatal(row.before, err)
		}
		want, _, err := config.Parse([]byte(row.want))
		if err != nil {
			t.Fatal(row.want, err)
		}
		got, _, err := Merge(before, []byte(row.patch))
		if err != nil {
			t.Fatal(row.patch, err)
		}
		if !got.Equal(want) {
			t.Errorf("%s in %s differs: %+v", row.patch, row.before, Diff(want, got))
		}
	}
}
