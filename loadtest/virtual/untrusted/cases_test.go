package untrusted

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
)

const (
	alchemy    = "preset: alchemy-payg"
	portfolio  = "/data/v1/assets/nfts/contracts/by-address"
	simulation = "alchemy_simulateExecution"
	extra      = `"extra":1`
	threeCalls = rpcPlan + ", jsonrpc: {max_batch: 3}"
)

func times(n int, texts ...string) []string { return slices.Repeat(texts, n) }

// forms has the parameters as a URL-encoded and as a multipart form.
func forms(parameters ...string) []request {
	var encoded, parts []string
	for _, parameter := range parameters {
		name, value, _ := strings.Cut(parameter, "=")
		encoded = append(encoded, strings.ReplaceAll(parameter, "&", "%26"))
		parts = append(parts, fmt.Sprintf("--b\r\nContent-Disposition: form-data; name=%q\r\n\r\n%s\r\n", name, value))
	}
	return []request{
		req("POST", "/x", strings.Join(encoded, "&"), "Content-Type", urlEncoded),
		req("POST", "/x?a=1", strings.Join(parts, "")+"--b--\r\n", "Content-Type", "multipart/form-data; boundary=b"),
	}
}

func TestRules(t *testing.T) {
	type row struct {
		setup
		served, refused []request
	}
	read, write := call("1", "eth_call"), call("1", "eth_sendRawTransaction")
	const pricedV2 = "{path: /v2, cost: 5}"
	rows := map[string]row{
		"a key's parameter hides a denied one": {
			setup:   setup{provider: "preset: etherscan-free", caller: deny("{query: action=eth_sendRawTransaction}")},
			refused: []request{get("/v2/api?apikey=x;action=eth_sendRawTransaction"), get("/v2/api?action=eth_sendRawTransaction;apikey=x")},
		},
		"a vendor's other key parameter does": {
			setup:   setup{provider: "preset: coingecko", caller: deny("{query: days=max}")},
			refused: []request{get("/api/v3/x?x_cg_pro_api_key=x;days=max")},
		},
		"a key's parameter hides an override": {
			setup:   setup{provider: "preset: gemini", caller: deny("{http_method: DELETE}")},
			refused: []request{req("POST", "/v1beta/files/1?key=x;$httpMethod=DELETE", "")},
		},
		"a key's parameter hides a second value": {
			setup:   setup{provider: "preset: etherscan-free", caller: allow("{query: action=balance}")},
			refused: []request{get("/v2/api?apikey=x;action=txlist&action=balance")},
		},
		"a REST request has a member method": {
			setup:   setup{provider: alchemy, caller: allow("{rpc: eth_call}")},
			refused: []request{req("POST", portfolio, `{"addresses":[],"method":"eth_call"}`), req("GET", "/nft/v3/getNFTsForOwner", read)},
		},
		"an allowed call at a priced path": {
			setup{threeCalls, allow("{rpc: eth_call}"), pricedV2},
			[]request{req("POST", "/v2", read)}, []request{req("POST", "/v2", write), req("POST", "/v2", batch(times(4, read)...))},
		},
		"a denied call at a priced path": {
			setup{threeCalls, deny("{rpc: eth_sendRawTransaction}"), pricedV2},
			[]request{req("POST", "/v2", read)},
			[]request{req("POST", "/v2", write), req("GET", "/v2", write), req("POST", "/v2", call("1", "eth_sendRawTransaction", extra))},
		},
		"a rule names the priced path": {
			setup:  setup{threeCalls, allow("{path: /v2, rpc: eth_call}"), pricedV2},
			served: []request{req("POST", "/v2", call("1", "eth_call", extra))},
		},
		"allowed values with semicolons": {
			setup:  setup{provider: "preset: google-maps", caller: allow(`{query: "ids=1;2;3"}, {query: "path=*;end"}`)},
			served: []request{get("/x?ids=1;2;3&site=a"), get("/x?path=a;b;end&z=1")},
		},
		"denied text after a semicolon": {
			setup:  setup{caller: deny(`{query: "sort=*"}, {http_method: DELETE}`)},
			served: []request{get("/x?q=a;sort=b"), get("/x?q=a;_method=DELETE")},
		},
		"forms": {
			setup{caller: deny("{query: action=delete}, {http_method: DELETE}")},
			slices.Concat(forms("note=a&action=delete"), forms("_method=PUT", "_method=PUT")),
			slices.Concat(forms("b=2", "ACTION=Delete"), forms("_method=PUT", "_method=PUT", "_method=PATCH")),
		},
	}
	for _, preset := range []string{"alchemy-payg", "helius-free", "infura-core", "quicknode"} {
		bodies := row{provider: "preset: " + preset, served: []request{req("GET", "/", read), req("HEAD", "/", "")}}
		for _, method := range []string{"PUT", "PATCH", "DELETE", "OPTIONS"} {
			bodies.served = append(bodies.served, req(method, "/v0/webhooks/1", `{"webhookURL":"https://app.example"}`))
		}
		calls := row{provider: "preset: " + preset, caller: allow("{rpc: eth_call}")}
		for _, path := range []string{"", "/", "/starknet/version/rpc/v0_8", "/ext/bc/C/rpc"} {
			calls.served = append(calls.served, req("POST", path, read), req("POST", path, call("1", "eth_call", extra)), req("GET", path, read))
		}
		rows["bodies without POST at "+preset], rows["paths without a price at "+preset] = bodies, calls
	}
	for name, c := range rows {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			b := start(t, c.setup)
			for _, r := range c.refused {
				response := b.send(r)
				if received, _ := b.provider.history(); (response.Status != 403 && response.Status != 413) || len(received) > 0 {
					t.Fatalf("%v: status %d, and the provider got %v", r, response.Status, received)
				}
			}
			for _, r := range c.served {
				before, _ := b.provider.history()
				response := b.send(r)
				received, _ := b.provider.history()
				_, query, _ := strings.Cut(r.target, "?")
				isUnchanged := func(got request) bool { return got.body == r.body && strings.Contains(got.target, query) }
				if response.Status != http.StatusOK || !slices.ContainsFunc(received[len(before):], isUnchanged) {
					t.Errorf("%v: %d %.300s, and the provider got %v", r, response.Status, response.Body, received[len(before):])
				}
			}
		})
	}
}

// Each row's requests are sent 20 times. It counts the calls and REST requests that the provider executes.
func TestBudgets(t *testing.T) {
	simulations := setup{provider: alchemy, caller: budget(10_000)}
	pair := []string{call("1", simulation), call("1", "no_chainId")}
	byQuery := setup{keyInQuery + ", plan: p", budget(300), `{query: "ids=a%2Cb", cost: 100}, {query: days=max, cost: 100}`}
	pricedPath := setup{rpcPlan, budget(1000), `{rpc: cheap, cost: 1}, {path: "/rpc*", cost: 100}, {header: x-archive, cost: 100}`}
	bodies := setup{threeCalls, budget(100), `{rpc: "*", cost: 80}, {path: "*", cost: 10}`}
	refunds := setup{rpcPlan, budget(1000), `{rpc: no_cheap, cost: 1}, {rpc: "*", cost: 100}, {path: /ws, cost: 300}`}
	byBody := setup{rpcPlan, budget(1000), `{rpc: heavy, cost: 100}, {request_json: {at: size, is: big}, cost: 5}`}
	post := func(calls ...string) request { return req("POST", "/", batch(calls...)) }
	afterFailures := func(id string) request {
		return socket("/ws", append(times(20, call(id, "no_such"), ""), times(7, call("1", "a", extra))...)...)
	}
	for name, c := range map[string]struct {
		setup
		requests []request
		want     int
	}{
		"a repeated id on a socket":       {simulations, []request{socket("", pair...)}, 4},
		"a repeated id in a batch":        {simulations, []request{post(pair...)}, 4},
		"a free method at a REST route":   {setup{provider: alchemy, caller: budget(1000)}, []request{req("POST", portfolio, `{"a":1,"method":"net_version"}`)}, 1},
		"2,000 calls by GET":              {simulations, []request{req("GET", "", batch(times(2000, pair[0])...))}, 0},
		"two calls by PATCH":              {simulations, []request{req("PATCH", "", batch(pair[0], pair[0]))}, 4},
		"a call by PUT under a body rule": {byBody, []request{req("PUT", "/", call("1", "heavy", padding))}, 10},
		"a large body without JSON":       {setup{provider: alchemy, caller: budget(3000)}, []request{req("POST", portfolio, blanks)}, 5},
		"an escaped value":                {byQuery, []request{get("/x?days=m%61x")}, 3},
		"a value after the key":           {byQuery, []request{get("/x?apikey=x;days=max")}, 3},

		"a rule with an escape":             {byQuery, []request{get("/x?ids=a%2Cb")}, 3},
		"a priced text inside a value":      {byQuery, []request{get("/x?q=a%26days%3Dmax"), get("/x?q=a;days=max"), get("/x?q=100%")}, 60},
		"cheap calls at a priced path":      {pricedPath, []request{req("POST", "/rpc", call("1", "cheap")), req("POST", "/rpc", `{"id":1,"method":"cheap"}`)}, 40},
		"cheap calls by a priced header":    {pricedPath, []request{req("POST", "/v2", call("1", "cheap", extra), "X-Archive", "1")}, 20},
		"batches at a priced path":          {pricedPath, []request{req("POST", "/rpc", batch(times(5, call("1", "a"))...))}, 10},
		"a large call with its method last": {pricedPath, []request{req("POST", "/rpc", "{"+padding+`,"id":1,"method":"cheap"}`)}, 20},
		"a list by PUT":                     {bodies, []request{req("PUT", "/x", batch(times(50, `{"a":1}`)...))}, 10},
		"a compressed body by PUT":          {bodies, []request{compressed("PUT", "/x", `{"a":1}`)}, 10},
		"a large object by PUT":             {bodies, []request{req("PUT", "/x", "{"+padding+"}")}, 10},
		"throttled batches with one id":     {refunds, []request{post(times(5, call("1", "throttled"))...), post(call("1", "a"))}, 10},
		"unknown methods with one id":       {refunds, []request{post(call("1", "no_such"), call("1", "no_cheap")), post(call("1", "a"))}, 10},
		"one result among throttles":        {refunds, []request{post(append(times(4, call("1", "throttled")), call("1", "a"))...)}, 6},
		"id 1, one call at a time":          {refunds, []request{afterFailures("1")}, 10},
		"id 1.5, one call at a time":        {refunds, []request{afterFailures("1.5")}, 10},
		"an escaped id, one at a time":      {refunds, []request{afterFailures(`"a\"b"`)}, 10},
		"a failure after a heartbeat":       {refunds, []request{socket("/ws", append([]string{"ping"}, times(10, call("1", "no_such"), "", call("2", "a"), "")...)...)}, 9},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			b := start(t, c.setup)
			for _, r := range slices.Repeat(c.requests, 20) {
				b.send(r)
			}
			if _, executed := b.provider.history(); len(executed) != c.want {
				t.Errorf("%d were executed, want %d: %.20q", len(executed), c.want, slices.Compact(executed))
			}
		})
	}
}

func TestPlaceholderOfTheKey(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := start(t, setup{provider: keyInQuery, caller: allow(`{query: "a=1&apikey=*"}, {query: "ids=*"}`)})
		for _, query := range times(2, "ids=1;2", "ids=1;2&apikey=x", "apikey=x;ids=1;3", "a=1&apikey=x") {
			b.send(get("/cached?" + query))
		}
		var want []request
		for _, query := range []string{"ids=1;2", "ids=1;3", "a=1"} {
			want = append(want, get("/cached?"+query+"&apikey="+key))
		}
		if received, _ := b.provider.history(); fmt.Sprint(received) != fmt.Sprint(want) {
			t.Errorf("the provider got %v", received)
		}
	})
}

func TestLinksHaveNoKey(t *testing.T) {
	for preset, paths := range map[string][]string{"alchemy-payg": {portfolio, "/rest/new"}, "helius-free": {"/v0/transactions", "/v0/new"}} {
		e2e.RunVirtual(t, preset, func(t *testing.T) {
			b := start(t, setup{provider: "preset: " + preset})
			for _, path := range paths {
				for _, r := range []request{get(path), req("POST", path, `{"a":1}`), req("POST", path, call("1", "a")), req("POST", path, "")} {
					if _, link, _ := strings.Cut(b.send(r).Body, `"next"`); !strings.Contains(link, "redacted") || strings.Contains(link, key) {
						t.Errorf("%v: the link is %s", r, link)
					}
				}
			}
		})
	}
}

func TestOnlyTheNodeMarksItsText(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		const hint = `signals: [{status: 402, means: not_in_plan, hint: upgrade}]`
		b := start(t, setup{provider: `response_fields: {pass: ["x-*"]}, ` + hint, caller: deny("{path: /denied}")})
		for path, want := range map[string]string{"/x": "none", "/paid": "hint", "/denied": "response"} {
			asked := b.send(req("GET", path, "", "X-Proxy-Show-Limits", "1")).Header["X-Proxy-Generated"]
			unasked := b.send(get(path)).Header["X-Proxy-Generated"]
			if !slices.Equal(asked, []string{want}) || unasked != nil {
				t.Errorf("%s: %q, and without asking %q", path, asked, unasked)
			}
		}
	})
}
