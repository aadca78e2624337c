package signal

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/molecule-man/go-brrr"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/shared/config"
)

// plan is one that is built in, or that of a test with two windows.
func plan(t testing.TB, name, signals string) *config.Plan {
	t.Helper()
	text := "providers: {x: {prefix: /x, upstream: https://x.example, auth: {type: none}, plan: " + name + "}}\n"
	if signals != "" {
		text += "plans: {" + name + ": {unit: u, windows: {second: {limit: 10, per: 1s}, day: {limit: 1k, per: day}}, signals: [" + signals + "]}}\n"
	}
	doc, _, err := config.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return doc.Plans[name]
}

func fields(lines ...string) (all []http1.Field) {
	for _, line := range lines {
		if name, value, ok := strings.Cut(line, ": "); ok {
			all = append(all, http1.Field{Name: []byte(name), Value: []byte(value)})
		}
	}
	return all
}

// show is what an answer means, which windows that closes and for how long.
func show(p *config.Plan, a *Answer, now time.Time) string {
	s := Compile(p).Match(a)
	if s == nil {
		return "-"
	}
	text := s.Means.String()
	for _, w := range s.Windows {
		text += " " + p.WindowNames()[w]
	}
	if d := s.Wait(a, now); d > 0 {
		text += " " + d.String()
	}
	return text
}

// TestProviders has the answers that providers of the built-in plans are known to give.
func TestProviders(t *testing.T) {
	now := time.Date(2025, 7, 25, 14, 53, 20, 0, time.UTC)
	for _, row := range []struct {
		plan   string
		status int
		field  string
		body   string
		want   string
	}{
		{"alchemy-free", 200, "", `{"jsonrpc":"2.0","id":1,"result":"0x10"}`, "-"},
		{"alchemy-free", 200, "", `{"jsonrpc":"2.0","id":1,"error":{"code":-32000,"message":"execution reverted"}}`, "-"},
		{"alchemy-free", 429, "", `{"jsonrpc":"2.0","error":{"code":429,"message":"Your app has exceeded its compute units per second capacity."}}`, "slow_down throughput 1s"},
		{"alchemy-free", 429, "Retry-After: 3", `{"error":{"code":429}}`, "slow_down throughput 3s"},
		{"alchemy-free", 200, "", `{"jsonrpc":"2.0","id":2,"error":{"code":429,"message":"compute units per second capacity"}}`, "slow_down throughput 1s"},
		{"alchemy-free", 429, "", `{"error":{"code":429,"message":"Monthly capacity limit exceeded. Visit ..."}}`, "spent month"},
		{"alchemy-free", 403, "", `{"error":{"code":-32600,"message":"Monthly capacity limit exceeded."}}`, "spent month"},
		{"alchemy-free", 200, "", `{"error":{"code":429,"message":"Monthly capacity limit exceeded."}}`, "spent month"},
		{"alchemy-free", 401, "", `{"error":{"code":-32600,"message":"Must be authenticated!"}}`, "bad_key"},
		{"alchemy-free", 403, "", `{"error":{"code":-32600,"message":"App is inactive"}}`, "bad_key"},
		{"alchemy-free", 403, "", `{"error":{"message":"OPT_MAINNET is not enabled for this app. Visit this page to enable ..."}}`, "not_in_plan"},

		{"zerion-demo", 429, "ratelimit-reset: 30|ratelimit-org-second-reset: 2", `{}`, "slow_down second 2s"},
		{"zerion-demo", 429, "ratelimit-reset: 32400", `{}`, "slow_down second 1s"},
		{"zerion-demo", 429, "retry-after: 600|ratelimit-org-second-reset: 2", `{}`, "slow_down second 10m0s"},

		{"coingecko-demo", 200, "", `{"bitcoin":{"usd":1}}`, "-"},
		{"coingecko-demo", 404, "", `{"error":"coin not found"}`, "-"},
		{"coingecko-demo", 429, "x-ratelimit-reset: 2025-07-25 14:54:00 +0000", `{"status":{"error_code":429}}`, "slow_down minute 40s"},
		{"coingecko-demo", 429, "", `{"status":{"error_code":429}}`, "slow_down minute"},
		{"coingecko-demo", 429, "", `{"status":{"error_code":10006}}`, "spent month"},
		{"coingecko-demo", 401, "", `{"status":{"error_code":10002}}`, "bad_key"},
		{"coingecko-demo", 400, "", `{"status":{"error_code":10010}}`, "bad_key"},
		{"coingecko-demo", 401, "", `{"status":{"error_code":10005}}`, "not_in_plan"},
		{"coingecko-demo", 400, "", `{"status":{"error_code":10012}}`, "not_in_plan"},

		{"zerion-developer", 200, "RateLimit-Org-Day-Remaining: 0", `{"data":[]}`, "-"}, // counters are no signals
		{"zerion-developer", 202, "", `{}`, "pending"},
		{"zerion-developer", 429, "", `{"errors":[{"title":"Too many requests"}]}`, "slow_down second 1s"},
		{"zerion-developer", 401, "", ``, "bad_key"},
		{"zerion-developer", 402, "", ``, "-"}, // a price for requests without a key

		{"etherscan-free", 200, "", `{"status":"1","message":"OK","result":[{"blockNumber":"1"}]}`, "-"},
		{"etherscan-free", 200, "", `{"status":"0","message":"No transactions found","result":[]}`, "-"},
		{"etherscan-free", 200, "", `{"status":"0","message":"NOTOK","result":"Max calls per sec rate limit reached (3/sec)"}`, "slow_down second 1s"},
		{"etherscan-free", 200, "", `{"status":"0","message":"NOTOK","result":"Max daily rate limit reached"}`, "spent day"},
		{"etherscan-free", 200, "", `{"status":"0","message":"NOTOK","result":"Invalid API Key (#err2)"}`, "bad_key"},
		{"etherscan-free", 200, "", `{"status":"0","message":"NOTOK","result":"Free API access is not supported for this chain"}`, "not_in_plan"},
	} {
		a := &Answer{Status: row.status, Fields: fields(strings.Split(row.field, "|")...), Body: []byte(row.body)}
		if got := show(plan(t, row.plan, ""), a, now); got != row.want {
			t.Errorf("%s: %d %s %s: %s, want %s", row.plan, row.status, row.field, row.body, got, row.want)
		}
	}
}

// TestOtherProviders has rules that users would write, and the answers that they are for.
func TestOtherProviders(t *testing.T) {
	now := time.Unix(1_800_000_000, 0).UTC()
	for _, row := range []struct {
		signals string
		status  int
		field   string
		body    string
		want    string
	}{
		{`{status: 402, means: spent}`, 402, "", "", "spent day"}, // Infura
		{`{json: {at: error.code, is: -32007}, means: slow_down}`, 200, "", `{"error":{"code":-32007}}`, "slow_down second"},
		{`{json: {at: error.code, is: -32003}, means: spent}`, 200, "", `{"id":null,"error":{"code":-32003,"message":"daily request limit reached"}}`, "spent day"},
		{`{text: {has: max usage reached}, means: spent}`, 200, "", "max usage reached", "spent day"}, // Helius
		{`{text: {has: max usage reached}, means: spent}`, 200, "", `{"x":"max usage reached"}`, "-"},
		{`{status: 401, json: {at: message, has: included usage has been consumed}, means: spent}, {status: 401, means: bad_key}`,
			401, "", `{"message":"Your plan's included usage has been consumed"}`, "spent day"}, // Moralis
		{`{status: 401, json: {at: message, has: included usage has been consumed}, means: spent}, {status: 401, means: bad_key}`, 401, "", `{"message":"invalid key"}`, "bad_key"},
		{`{json: {at: status.error_code, is: [1008, 1011]}, means: slow_down, else: 60s}`, 429, "", `{"status":{"error_code":1008}}`, "slow_down second 1m0s"}, // CoinMarketCap
		{`{json: {at: error.code, is: insufficient_quota}, means: spent}, {status: 429, means: slow_down, until: {header: x-ratelimit-reset-tokens, format: duration}}`,
			429, "", `{"error":{"code":"insufficient_quota"}}`, "spent day"}, // OpenAI
		{`{json: {at: error.code, is: insufficient_quota}, means: spent}, {status: 429, means: slow_down, until: {header: x-ratelimit-reset-tokens, format: duration}}`,
			429, "x-ratelimit-reset-tokens: 6m0s", `{"error":{"code":"rate_limit_exceeded"}}`, "slow_down second 6m0s"},
		{`{status: 529, means: failure}`, 529, "", ``, "failure"}, // Anthropic
		{`{status: 403, header: {at: X-RateLimit-Remaining, is: 0}, means: spent, until: {header: x-ratelimit-reset, format: epoch}}`, 403, "x-ratelimit-remaining: 0|X-RateLimit-Reset: 1800000060", ``, "spent day 1m0s"}, // GitHub
		{`{status: 403, header: {at: X-RateLimit-Remaining, is: 0}, means: spent}`, 403, "x-ratelimit-remaining: 10", ``, "-"},
		{`{json: {at: status, is: OVER_QUERY_LIMIT}, means: slow_down}`, 200, "", `{"results":[],"status":"OVER_QUERY_LIMIT"}`, "slow_down second"}, // Google Maps
		{`{json: {at: errors.0.message, matches: "*rate*limit*"}, means: slow_down}`, 200, "", `{"errors":[{"message":"the rate is limited"}]}`, "slow_down second"},
		{`{json: {at: errors.1.message, has: rate}, means: slow_down}`, 200, "", `{"errors":[{"message":"rate"}]}`, "-"},
		{`{status: 429, means: slow_down, until: {json: wait.ms, format: ms}}`, 429, "", `{"wait":{"ms":"1500"}}`, "slow_down second 1.5s"},
		{`{status: 429, means: slow_down, until: {header: ratelimit, format: ietf}}`, 429, `ratelimit: "day";r=100;t=36000, "second";r=0;t=2`, ``, "slow_down second 2s"}, // Cloudflare
		{`{status: 429, means: slow_down, until: {header: retry-after}, else: 1s}`, 429, "retry-after: soon", ``, "slow_down second 1s"},
		{`{status: 429, means: slow_down, until: {header: retry-after}, else: 1s}`, 429, "retry-after: 0", ``, "slow_down second 1s"},
	} {
		a := &Answer{Status: row.status, Fields: fields(strings.Split(row.field, "|")...), Body: []byte(row.body)}
		if got := show(plan(t, "p", row.signals), a, now); got != row.want {
			t.Errorf("%s: %d %s %s: %s, want %s", row.signals, row.status, row.field, row.body, got, row.want)
		}
	}
}

// Nobody may close an account by sending the words that its provider would use.
func TestEchoes(t *testing.T) {
	rules := `{json: {at: error.message, has: App is inactive}, means: bad_key}, {text: {matches: "key * is bad"}, means: bad_key}, {json: {at: code, is: 7}, means: spent}, {header: {at: x-left, is: 0}, means: spent}`
	answer := `{"error":{"message":"unknown method App is inactive"}}`
	for name, row := range map[string]struct {
		asked  Asked
		answer string
		field  string
		want   string
	}{
		"said by the provider":    {Asked{Path: []byte("/x"), Query: []byte("y=1"), Body: []byte(`{"method":"eth_call"}`)}, answer, "", "bad_key"},
		"in the query":            {Asked{Query: []byte("m=App%20is+inactive")}, answer, "", "-"},
		"in the path, other case": {Asked{Path: []byte("/app%20IS%20inactive")}, answer, "", "-"},
		"in a field":              {Asked{Fields: fields("X-M: App is inactive")}, answer, "", "-"},
		"in the name of a field":  {Asked{Fields: fields("app%20is%20inactive: 1")}, answer, "", "-"},
		"in the body":             {Asked{Body: []byte(`{"method":"App is inactive"}`)}, answer, "", "-"},
		"in the body, escaped":    {Asked{Body: []byte(`{"method":"\u0041pp is \u0069nactive"}`)}, answer, "", "-"},
		"in the body, twice":      {Asked{Body: []byte(`{"p":"{\"m\":\"\\u0041pp%20is inactive\"}"}`)}, answer, "", "-"},
		"compressed":              {Asked{Fields: fields("Content-Encoding: gzip"), Body: compressed("gzip", answer)}, answer, "", "-"},
		"escaped in the answer":   {Asked{Body: []byte(`App is inactive`)}, `{"error":{"message":"\u0041pp is inactive"}}`, "", "-"},
		"a pattern":               {Asked{Path: []byte("/key%20x%20is%20bad")}, "key x is bad", "", "-"},
		"half of a pattern":       {Asked{Path: []byte("/key%20x")}, "key x is bad", "", "bad_key"},
		"a code is no text":       {Asked{Path: []byte("/7")}, `{"code":7}`, "", "spent day"},
		"a text may be a code":    {Asked{Path: []byte("/7")}, `{"code":"7"}`, "", "-"},
		"a field":                 {Asked{Path: []byte("/0")}, "", "X-Left: 0", "spent day"},
		"a field of the caller":   {Asked{Fields: fields("x-left: 0")}, "", "X-Left: 0", "-"},
	} {
		a := &Answer{Status: 400, Fields: fields(row.field), Body: []byte(row.answer), Asked: row.asked}
		if got := show(plan(t, "p", rules), a, time.Now()); got != row.want {
			t.Errorf("%s: %s, want %s", name, got, row.want)
		}
	}
}

// Each answer in a batch is judged by itself, however long they are together.
func TestCalls(t *testing.T) {
	m := Compile(plan(t, "alchemy-free", ""))
	ok, limited, spent := `{"id":1,"result":"0x1"}`, `{"id":2,"error":{"code":429}}`, `{"id":3,"error":{"message":"Monthly capacity limit exceeded"}}`
	long := `{"id":4,"result":"` + strings.Repeat("0", MaxBody) + `"}`
	for _, row := range []struct {
		status int
		body   string
		calls  int
		want   []Meaning
	}{
		{200, `[` + ok + `,` + ok + `]`, 0, nil},
		{200, `[` + ok + `, ` + limited + ` ,` + long + `,` + spent + `]`, 4, []Meaning{SlowDown, Spent}},
		{200, `[` + strings.Replace(long, "result", "error", 1) + `]`, 1, nil},
		{200, limited, 0, nil},
		{200, `[` + limited + `,`, 1, []Meaning{SlowDown}},
		{429, `[` + limited + `]`, 1, []Meaning{SlowDown}},
	} {
		var got []Meaning
		calls := m.MatchCalls(&Answer{Status: row.status, Body: []byte(row.body)}, func(s *Signal, _ *Answer) { got = append(got, s.Means) })
		if calls != row.calls || !slices.Equal(got, row.want) {
			t.Errorf("%.80s: %v in %d calls, want %v in %d", row.body, got, calls, row.want, row.calls)
		}
	}
}

func compressed(coding, text string) []byte {
	var b bytes.Buffer
	switch coding {
	case "gzip":
		w := gzip.NewWriter(&b)
		_, _ = w.Write([]byte(text))
		_ = w.Close()
	case "br":
		w, _ := brrr.NewWriter(&b, 5)
		_, _ = w.Write([]byte(text))
		_ = w.Close()
	case "zstd":
		w, _ := zstd.NewWriter(&b)
		_, _ = w.Write([]byte(text))
		_ = w.Close()
	}
	return b.Bytes()
}

func TestBodies(t *testing.T) {
	p := plan(t, "p", `{json: {at: error, is: quota}, means: spent}`)
	said := `{"error":"quota"}`
	for _, coding := range []string{"gzip", "br", "zstd"} {
		for _, row := range []struct{ text, want string }{
			{said, "spent day"},
			{said + strings.Repeat(" ", maxPlain-len(said)), "spent day"},
			{said + strings.Repeat(" ", maxPlain-len(said)+1), "-"},
			{`{"error":"x"}`, "-"},
		} {
			for range 2 { // the second time with a decoder that was used
				a := &Answer{Status: 200, Fields: fields("content-encoding: " + coding), Body: compressed(coding, row.text)}
				if got := show(p, a, time.Now()); got != row.want {
					t.Errorf("%s, %d bytes: %s, want %s", coding, len(row.text), got, row.want)
				}
			}
		}
	}
	for name, row := range map[string]struct {
		field, body, want string
	}{
		"longest":          {"", said + strings.Repeat(" ", MaxBody-len(said)), "spent day"},
		"too long":         {"", said + strings.Repeat(" ", MaxBody-len(said)+1), "-"},
		"unknown coding":   {"content-encoding: compress", said, "-"},
		"broken":           {"content-encoding: gzip", said, "-"},
		"an event stream":  {"content-type: text/event-stream", said, "-"},
		"no body":          {"", "", "-"},
		"a value's prefix": {"", `{"error":"quota`, "-"},
	} {
		a := &Answer{Status: 200, Fields: fields(row.field), Body: []byte(row.body)}
		if got := show(p, a, time.Now()); got != row.want {
			t.Errorf("%s: %s, want %s", name, got, row.want)
		}
	}
}

// The body is asked for only where it decides something.
func TestLooks(t *testing.T) {
	for _, row := range []struct {
		signals string
		status  int
		field   string
		want    bool
	}{
		{`{status: 429, means: slow_down}`, 200, "", false},
		{`{status: 429, means: slow_down}`, 429, "", false},
		{`{status: 429, json: {at: a, is: 1}, means: spent}, {status: 429, means: slow_down}`, 429, "", true},
		{`{status: 429, json: {at: a, is: 1}, means: spent}, {status: 429, means: slow_down}`, 200, "", false},
		{`{status: 429, means: slow_down}, {json: {at: a, is: 1}, means: spent}`, 429, "", false},
		{`{status: 429, means: slow_down}, {json: {at: a, is: 1}, means: spent}`, 200, "", true},
		{`{status: 429, header: {at: x, is: 1}, means: slow_down}, {text: {is: a}, means: spent}`, 429, "", true},
		{`{json: {at: a, is: 1}, means: spent}`, 200, "content-type: text/event-stream; charset=utf-8", false},
		{`{status: 429, means: slow_down, until: {json: a, format: ms}}`, 429, "", true},
	} {
		if got := Compile(plan(t, "p", row.signals)).Looks(row.status, fields(row.field)); got != row.want {
			t.Errorf("%s: %d %s: %v", row.signals, row.status, row.field, got)
		}
	}
	if Compile(&config.Plan{}) != nil {
		t.Error("a plan without signals has a matcher")
	}
}

func ordinary(t testing.TB) map[string]func() {
	call := &Answer{Status: 200, Fields: fields("Content-Type: application/json", "Content-Length: 40"), Body: []byte(`{"jsonrpc":"2.0","id":1,"result":"0x1234"}`)}
	list := &Answer{Status: 200, Body: []byte(`{"status":"1","message":"OK","result":[` + strings.Repeat(`{"blockNumber":"1"},`, 700) + `{}]}`)}
	all := map[string]func(){}
	for _, row := range []struct {
		name, plan string
		a          *Answer
	}{{"by status", "zerion-developer", call}, {"a call", "alchemy-free", call}, {"a list", "etherscan-free", list}} {
		m := Compile(plan(t, row.plan, ""))
		all[row.name] = func() {
			m.Looks(row.a.Status, row.a.Fields)
			if m.Match(row.a) != nil {
				panic(fmt.Sprintf("%s has a meaning", row.name))
			}
		}
	}
	return all
}

func BenchmarkOrdinary(b *testing.B) {
	for name, f := range ordinary(b) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				f()
			}
		})
	}
}

func FuzzMatch(f *testing.F) {
	m := Compile(plan(f, "p", `{json: {at: error.0.message, has: quota}, means: spent, until: {json: a.b, format: iso}}, {text: {matches: "a*b"}, means: bad_key}, {header: {at: x, is: 0}, means: slow_down, until: {header: x, format: ietf}}`))
	f.Add([]byte(`{"error":[{"message":"quota"}]}`), "x: 0", "gzip", []byte(`/?quota`))
	f.Add(compressed("gzip", `{"error":[{"message":"quota"}]}`), "x: 0", "gzip", []byte(`{"a":"\u0041%20"}`))
	f.Fuzz(func(t *testing.T, body []byte, field, coding string, asked []byte) {
		a := &Answer{Status: 200, Fields: fields(field, "content-encoding: "+coding), Body: body, Asked: Asked{Path: asked, Body: asked}}
		if s := m.Match(a); s != nil {
			if d := s.Wait(a, time.Unix(0, 0)); d < 0 || d > longest {
				t.Fatalf("waits %v", d)
			}
		}
		a.Asked.Body = []byte("quota a b")
		if s := m.Match(a); s != nil && s.Means != SlowDown {
			t.Fatalf("%q is believed, which may be an echo", body)
		}
	})
}
