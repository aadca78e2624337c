package price

import (
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/shared/config"
)

func plan(t testing.TB, costs string) *config.Plan {
	t.Helper()
	doc, _, err := config.Parse([]byte(`
plans:
  p:
    windows: {second: {limit: 1k, per: 1s}, month: {limit: 1M, per: month}}
    batch_extra: 0.5
    costs: [` + costs + "]\n"))
	if err != nil {
		t.Fatal(err)
	}
	return doc.Plans["p"]
}

func show(p Prices, _ ...int) string { return p[0].String() + " " + p[1].String() } // of the month, of the second

func fields(lines ...string) (all []http1.Field) {
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		all = append(all, http1.Field{Name: []byte(name), Value: []byte(value)})
	}
	return all
}

func TestPrice(t *testing.T) {
	m := Compile(plan(t, `
		{http_method: POST, path: /nft/v3, cost: 2}, {path: "/nft/*/owners", cost: 3, second: 0.125}, {path: "/nft/*", query: "days=max", cost: 4},
		{query: "a=1&b=2", cost: 5}, {header: "X-Policy: gold*", cost: 6}, {header: "x-any-*", cost: 7}, {rpc: "*", cost: 9}, {path: "*/free", cost: 0}`))
	for _, row := range []struct {
		request string
		fields  []http1.Field
		want    string
	}{
		{"GET /", nil, "1 1"},
		{"POST /nft/v3", nil, "2 2"},
		{"GET /nft/v3", nil, "1 1"},
		{"POST /nft/v3/a/", nil, "1 1"},
		{"GET /nft/a/b/owners", nil, "3 0.125"},
		{"GET /nft/owners", nil, "1 1"},
		{"GET /nft/x?days=max", nil, "4 4"},
		{"GET /nft/x?a=b&days=max&c", nil, "4 4"},
		{"GET /nft/x?days=maximum", nil, "1 1"},
		{"GET /other?days=max", nil, "1 1"},
		{"GET /?a=1&b=2", nil, "5 5"},
		{"GET /?a=1&b=2&c=3", nil, "1 1"},
		{"GET /", fields("Accept: x", "x-policy: golden"), "6 6"},
		{"GET /", fields("X-POLICY: silver"), "1 1"},
		{"GET /", fields("X-Any-Thing: "), "7 7"},
		{"GET /a/free", nil, "0 0"},
	} {
		method, target, _ := strings.Cut(row.request, " ")
		path, query, _ := strings.Cut(target, "?")
		if got := show(m.Request([]byte(method), []byte(path), []byte(query), row.fields).Price()); got != row.want {
			t.Errorf("%s %s: %s, want %s", row.request, row.fields, got, row.want)
		}
	}
	if got := show(m.BatchExtra()); got != "0.5 0.5" {
		t.Errorf("a batch costs %s", got)
	}
}

func TestCall(t *testing.T) {
	m := Compile(plan(t, `
		{rpc: eth_call, cost: 26}, {rpc: "eth_send*", header: x-policy, cost: 3000}, {rpc: "eth_send*", cost: 40, second: 250},
		{path: /archive, cost: 5}, {rpc: "*_get*By*", cost: 7}, {rpc: "", path: "*", cost: 20}`))
	for _, row := range []struct {
		path, call string
		fields     []http1.Field
		want       string
	}{
		{"/", "eth_call", nil, "26 26"},
		{"/", "eth_callMany", nil, "20 20"},
		{"/", "eth_sendRawTransaction", nil, "40 250"},
		{"/", "eth_sendRawTransaction", fields("X-Policy: 1"), "3000 3000"},
		{"/archive", "eth_call", nil, "26 26"},
		{"/archive", "eth_getBlockByHash", nil, "5 5"},
		{"/", "eth_getBlockByHash", nil, "7 7"},
		{"/", "", nil, "20 20"},
	} {
		if got := show(m.Request([]byte("POST"), []byte(row.path), nil, row.fields).Call([]byte(row.call))); got != row.want {
			t.Errorf("%s at %s %s: %s, want %s", row.call, row.path, row.fields, got, row.want)
		}
	}
	none := Compile(plan(t, ""))
	if got := show(none.Request(nil, nil, nil, nil).Call(nil)); got != "1 1" {
		t.Errorf("without rules a call costs %s", got)
	}
}

// hundred are as many rules as a plan may have; none of them fits before the last ones.
func hundred(b testing.TB, rule string) *Matcher {
	var costs []string
	for i := range 99 {
		costs = append(costs, fmt.Sprintf(rule, i))
	}
	return Compile(plan(b, strings.Join(append(costs, `{path: "*", cost: 20}`), ", ")))
}

func benchmarks(t testing.TB) map[string]func() {
	post, root, call := []byte("POST"), []byte("/"), []byte("eth_getTransactionReceipt")
	get, long, query := []byte("GET"), []byte("/v1/wallets/0x42b9df65b219b3dd36ff330a4dd8f327a6ada990/positions/"), []byte("filter=no&currency=usd")
	head := fields("Host: x", "Accept: */*", "User-Agent: y", "Content-Type: application/json")
	exact := hundred(t, "{rpc: eth_getTransactionBy%d, cost: 26}")
	globs := hundred(t, `{rpc: "eth_get*By%d*", cost: 26}`)
	rest := hundred(t, `{path: "/v1/wallets/*/chart%d*", cost: 3}`)
	return map[string]func(){
		"calls":             func() { exact.Request(post, root, nil, head).Call(call) },
		"calls by patterns": func() { globs.Request(post, root, nil, head).Call(call) },
		"paths":             func() { rest.Request(get, long, query, head).Price() },
	}
}

func BenchmarkHundredRules(b *testing.B) {
	for name, f := range benchmarks(b) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				f()
			}
		})
	}
}
