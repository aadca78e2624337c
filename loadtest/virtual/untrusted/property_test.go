package untrusted

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/seeded"
)

var seeds = seeded.Flags(200)

// These make a body too large for the node's buffer.
var (
	blanks  = strings.Repeat(" ", 100<<10)
	padding = `"params":["` + blanks + `"]`
)

const (
	units = 250
	costs = `{rpc: heavy, cost: 100}, {rpc: no_such, cost: 0}, {rpc: light, cost: 1}, {rpc: write, cost: 1},
  {path: /rest/priced, cost: 100}, {query: days=max, cost: 100}`
	// strictRules are those that the manual recommends.
	strictRules = `allow: {api: [{http_method: POST, path: /, rpc: heavy}, {http_method: POST, path: /, rpc: light},
    {http_method: POST, path: /, rpc: no_such}, {http_method: GET, path: /rest/priced}, {http_method: GET, path: /x}]},
  deny: {api: [{query: action=write}, {query: "*;*"}, {header: "content-type: *form*"}, {header: "upgrade: websocket"}]}`
)

// A policy has a caller's rules, and the provider's actions that they are meant to prevent.
type policy struct {
	rules     string
	forbidden *regexp.Regexp
}

var (
	noWrites  = policy{deny("{rpc: write}, {query: action=write}"), regexp.MustCompile(`(?m)^(action=)?write$`)}
	onlyCalls = policy{allow("{rpc: heavy}, {rpc: light}, {rpc: no_such}"), regexp.MustCompile(`^write$|^/rest|\n`)}
	strict    = policy{strictRules, regexp.MustCompile(`(?m)^(action=)?write$|^/rest/unpriced`)}
	noRules   = policy{}
)

// breach sends a request until an honest caller's budget would be spent, and judges by the provider's record.
func breach(t *testing.T, p policy, r request, splitsAtSemicolons bool) (fault string, executed []string) {
	b := start(t, setup{rpcPlan, budget(units) + ", " + p.rules, costs})
	b.provider.splitsAtSemicolons = splitsAtSemicolons
	for range 4 {
		b.send(r)
	}
	_, executed = b.provider.history()
	bill := 0
	for _, action := range executed {
		switch {
		case p.forbidden != nil && p.forbidden.MatchString(action):
			return fmt.Sprintf("the provider executed %.100q", action), executed
		case action == "heavy", action == "/rest/priced", strings.Contains(action, "\ndays=max\n"):
			bill += 100
		default:
			bill++
		}
	}
	if bill > units {
		return fmt.Sprintf("a budget of %d bought %d units", units, bill), executed
	}
	return "", executed
}

// A gap is a row of the manual's table.
type gap struct {
	covers  func(r request) bool
	example request
	under   policy
}

const semicolons = "Semicolons"

var gaps = map[string]gap{
	"Other spellings": {
		func(r request) bool {
			return strings.Contains(r.target, "/REST") || strings.Contains(r.target, "priced;")
		},
		get("/REST/priced"), noRules,
	},
	"Unreadable calls": {
		func(r request) bool { return r.method != "POST" && slices.Contains(r.header, "gzip") },
		compressed("PUT", "/", call("1", "heavy")), noRules,
	},
	"REST routes without a price": {
		func(r request) bool { return strings.HasPrefix(r.target, "/rest/unpriced") && r.body != "" },
		req("POST", "/rest/unpriced", call("1", "light", extra)), onlyCalls,
	},
	"Calls to REST routes": {
		func(r request) bool {
			return r.method == "POST" && strings.HasPrefix(r.target, "/rest/pr") && strings.Contains(r.body, "method") && !strings.Contains(r.body, extra)
		},
		req("POST", "/rest/priced", call("1", "light")), noRules,
	},
	"Forms": {
		func(r request) bool { return slices.Contains(r.header, urlEncoded) && strings.Contains(r.body, "ys=m") },
		req("POST", "/x", "days=max", "Content-Type", urlEncoded), noRules,
	},
	semicolons: {
		func(request) bool { return false }, // It depends on the provider.
		get("/x?a=1;action=write"), noWrites,
	},
	"Unfinished uploads": {
		func(r request) bool { return r.method == unfinished },
		req(unfinished, "/", call("1", "heavy")+blanks), noRules,
	},
	"Large ids": {
		func(r request) bool { return r.method == "WS" && strings.Contains(r.body, "9007199254740993") },
		socket("/", call("9007199254740992", "heavy"), call("9007199254740993", "no_such")), noRules,
	},
}

func TestGapsAreThoseOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/caller-rules.md")
	if err != nil {
		t.Fatal(err)
	}
	var listed []string
	for _, row := range regexp.MustCompile(`(?m)^\| \*\*(.+?)\.\*\*`).FindAllSubmatch(page, -1) {
		listed = append(listed, string(row[1]))
	}
	slices.Sort(listed)
	if !slices.Equal(listed, slices.Sorted(maps.Keys(gaps))) {
		t.Errorf("the manual lists %q", listed)
	}
	for name, g := range gaps {
		for state, p := range map[string]policy{"open": g.under, "closed": strict} {
			e2e.RunVirtual(t, name+"/"+state, func(t *testing.T) {
				if fault, _ := breach(t, p, g.example, name == semicolons); (fault != "") != (state == "open") {
					t.Errorf("the fault is %q", fault)
				}
			})
		}
	}
}

// Nothing arrives that a rule denies, and no budget buys more than its units.
func TestAmbiguousRequests(t *testing.T) {
	runs, served := 0, 0
	seeds.Run(t, func(t *testing.T, seed int) {
		d := seeded.NewDice(seed, 0)
		r, p := drawRequest(d), seeded.Pick(d, noRules, noRules, noWrites, noWrites, onlyCalls, strict)
		for _, g := range gaps {
			if g.covers(r) {
				p = strict
			}
		}
		e2e.Virtual(t, func(t *testing.T) {
			fault, executed := breach(t, p, r, p == strict)
			if fault != "" {
				t.Errorf("%s\n%v\n%s", fault, r, p.rules)
			}
			runs, served = runs+1, served+min(len(executed), 1)
		})
	})
	if runs >= 20 && served < runs/4 {
		t.Errorf("only %d of %d requests reached the provider", served, runs)
	}
}

func drawRequest(d seeded.Dice) request {
	method := seeded.Pick(d, "POST", "POST", "POST", "GET", "PATCH", "post")
	path := seeded.Pick(d, "", "/", "/", "/rpc", "/rest/priced", "/rest/priced", "/rest/pr%69ced",
		seeded.Pick(d, "/REST/priced", "/rest/priced;a", "/rest/unpriced"))
	calls := drawCalls(d)
	body := seeded.Pick(d, calls[0], batch(calls...))
	switch d.IntN(12) {
	case 0, 1, 2:
		return get("/x?" + drawQuery(d))
	case 3:
		return req("POST", "/x", drawQuery(d), "Content-Type", urlEncoded)
	case 4, 5, 6:
		return socket("/", seeded.Pick(d, calls, calls, []string{batch(calls...)}, []string{batch(calls[1:]...), calls[0]})...)
	case 7:
		return seeded.Pick(d, compressed(method, path, body), req(unfinished, path, body+blanks), req(method, path, blanks), req(method, path, blanks+body))
	}
	return req(method, path, body)
}

func drawQuery(d seeded.Dice) string {
	query := seeded.Pick(d, "days=max", "days=m%61x", "d%61ys=max", "action=write", "action=wr%69te")
	for range d.IntN(3) {
		other, separator := seeded.Pick(d, "apikey=x", "apikey", "%61pikey=x", "proxy_token="+token, "a=1", ""), seeded.Pick(d, ";", ";", "&")
		query = seeded.Pick(d, other+separator+query, query+separator+other)
	}
	return query
}

// drawCalls has an expensive call and a free one, whose ids the provider may take for equal.
func drawCalls(d seeded.Dice) (calls []string) {
	ids := seeded.Pick(d,
		[]string{"1", "1"}, []string{"1", "2"}, []string{"1", "1.0"}, []string{"1", "1." + strings.Repeat("0", 300)}, []string{"0", "-0"},
		[]string{"null", "null"}, []string{`"a"`, `"\u0061"`}, []string{"9007199254740992", "9007199254740993"},
		[]string{"1", `2,"id":1`}, []string{"1", `2,"ID":1`}, []string{"1", `2,"\u0069d":1`},
		[]string{"1", `2,"params":` + strings.Repeat("[", 5000) + strings.Repeat("]", 5000) + `,"id":1`},
	)
	for i, method := range []string{"heavy", "no_such", seeded.Pick(d, "light", "write")}[:2+d.IntN(2)] {
		var members []string
		if d.OneIn(3) {
			members = []string{seeded.Pick(d, extra, extra, extra, extra, padding, `"method":"write"`, `"Method":"heavy"`)}
		}
		calls = append(calls, call(ids[i%2], method, members...))
	}
	d.Shuffle(len(calls), func(i, j int) { calls[i], calls[j] = calls[j], calls[i] })
	return calls
}
