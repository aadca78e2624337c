package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// priceOf returns what a JSON-RPC method costs in a month.
func priceOf(plan *Plan, method string) Units {
	for _, c := range plan.Costs {
		if c.Patterns().covers(Cost{RPC: method}) {
			return c.In("month") / Unit
		}
	}
	return 1
}

func TestOwnCostRulesComeFirst(t *testing.T) {
	const mine, month = "costs: [{rpc: mine, cost: 7}]", "windows: {month: {limit: 400k, per: month}}"
	for plans, want := range map[string][3]Units{ // The prices are those of mine, eth_call and another method.
		"alchemy-free: {extends: alchemy-free, " + mine + "}":                              {7, 26, 20},
		"alchemy-free: {extends: alchemy-free, unit: cu, " + mine + "}":                    {7, 26, 20},
		"alchemy-free: {" + mine + "}":                                                     {7, 26, 20},
		"alchemy-free: {" + month + "}":                                                    {20, 26, 20},
		"alchemy-free: {unit: CU, " + month + "}":                                          {20, 26, 20},
		"alchemy-free: {unit: CU, " + month + ", " + mine + "}":                            {7, 26, 20},
		"alchemy-free: {costs: [{rpc: eth_call, cost: 2}]}":                                {20, 2, 20},
		"alchemy-free: {costs: [{rpc: mine, cost: 7}, {path: '*', cost: 3}]}":              {7, 3, 3},
		"alchemy-free: {costs: []}":                                                        {1, 1, 1},
		"alchemy-free: {costs: null}":                                                      {1, 1, 1},
		"alchemy-free: {unit: CU, " + month + ", costs: []}":                               {1, 1, 1},
		"alchemy-free: {unit: requests, " + month + "}":                                    {1, 1, 1},
		"alchemy-free: {extends: alchemy-free, unit: requests}":                            {1, 1, 1},
		"alchemy-free: {extends: alchemy-free, unit: requests, " + mine + "}":              {7, 1, 1},
		"alchemy-free: {windows: {throughput: null}, " + mine + "}":                        {7, 26, 20},
		"alchemy-free: {extends: q, " + mine + "}, q: {extends: alchemy-payg}":             {7, 26, 20},
		"alchemy-free: {extends: q}, q: {extends: alchemy-payg, " + mine + "}":             {7, 26, 20},
		"alchemy-free: {extends: q, " + mine + "}, q: {" + month + ", costs: [{cost: 4}]}": {7, 4, 4},
	} {
		doc, warnings, err := Parse([]byte("providers: {a: {preset: alchemy-free}}\nplans: {" + plans + "}"))
		if err != nil || warnings != nil {
			t.Fatal(plans, warnings, err)
		}
		plan := doc.Plans["alchemy-free"]
		if got := [3]Units{priceOf(plan, "mine"), priceOf(plan, "eth_call"), priceOf(plan, "other")}; got != want {
			t.Errorf("%s: the prices are %d, want %d", plans, got, want)
		}
		expectStable(t, doc)
	}
}

func TestEveryBuiltInPlanTakesOwnEntries(t *testing.T) {
	for _, name := range builtInNames() {
		stock := builtInPlan(name)
		window := stock.WindowNames()[0]
		for _, entry := range []string{"", fmt.Sprintf("unit: %s, windows: {%s: {limit: 1M, per: %s}}, ", stock.Unit, window, stock.Windows[window].Per)} {
			doc := parsed(t, "plans: {"+name+": {"+entry+"costs: [{path: /mine, cost: 1}], signals: [{status: 418, means: failure}]}}")
			plan := doc.Plans[name]
			if len(plan.Costs) != 1+len(stock.Costs) || plan.Costs[0].Path != "/mine" {
				t.Errorf("%s {%s}: the rules are %v", name, entry, plan.RuleNames())
			}
			if entry == "" && (len(plan.Signals) != 1+len(stock.Signals) || plan.Signals[0].Status != 418) {
				t.Errorf("%s has %d of %d signals", name, len(plan.Signals), 1+len(stock.Signals))
			}
			expectStable(t, doc)
		}
	}
}

// These entries were valid while they replaced the built-in plan.
func TestWholeWindowsFitEveryBuiltInPlan(t *testing.T) {
	for _, name := range builtInNames() {
		for _, window := range append(builtInPlan(name).WindowNames(), "own") {
			for _, fields := range []string{"limit: 1, per: 1s", "limit: 3, per: 10s", "limit: 900, per: day"} {
				if _, _, err := Parse(fmt.Appendf(nil, "plans: {%s: {windows: {%s: {%s}}}}", name, window, fields)); err != nil {
					t.Errorf("%s: {%s}: %v", window, fields, err)
				}
			}
		}
	}
}

func TestStoredPlanGetsNoRules(t *testing.T) {
	for costs, rules := range map[string]int{"": 0, ", costs: [{rpc: mine, cost: 7}]": 1} {
		doc := stored(t, "plans: {alchemy-free: {unit: CU, windows: {month: {limit: 400, per: month}}"+costs+"}}")
		revised, _, err := doc.ParsePatched(doc.JSON(), []byte(`{"plans": {"alchemy-free": {"batch_extra": 0}}}`))
		if err != nil || len(revised.Plans["alchemy-free"].Costs) != rules {
			t.Errorf("{%s}: %v, %s", costs, err, revised.JSON())
		}
	}
}

func TestTooManyRulesWithTheInheritedOnes(t *testing.T) {
	var rules []string
	for i := range MaxCosts {
		rules = append(rules, fmt.Sprintf("{rpc: mine%d, cost: 1}", i))
	}
	_, _, err := Parse([]byte("plans: {alchemy-free: {costs: [" + strings.Join(rules, ", ") + "]}}"))
	if !strings.Contains(fmt.Sprint(err), "with those that it inherits") {
		t.Error(err)
	}
}

func TestOwnEntriesOfEachListComeFirst(t *testing.T) {
	for _, row := range []struct{ preset, list, entry string }{
		{"zerion", "cache_bypass", "/mine"},
		{"zerion", "cache_refreshes", "{routes: [/mine], match: [a=b]}"},
		{"zerion", "cache_key.add", "X-Mine"},
		{"zerion", "signals", "{status: 418, means: failure}"},
		{"coingecko-demo", "cache_items", "{path: /mine, param: ids, max_ids: 5, max_url_length: 500}"},
		{"openai", "request_fields.drop", "X-Mine"},
	} {
		path := strings.Split(row.list, ".")
		stock := latestPreset(row.preset).tree().at(path...).items
		for list, length := range map[string]int{"[" + row.entry + "]": 1 + len(stock), "[]": 0} {
			own := strings.Join(path, ": {") + ": " + list + strings.Repeat("}", len(path)-1)
			doc := parsed(t, "providers: {p: {preset: "+row.preset+", "+own+"}}")
			got := itemsOf(treeOf(doc.Providers["p"]).at(path...))
			if len(got) != length || (length > 0 && !slices.EqualFunc(got[1:], stock, same)) {
				t.Errorf("%s: %s", own, treeOf(doc.Providers["p"]).appendJSON(nil))
			}
			expectStable(t, doc)
		}
	}
	if got := parsed(t, "providers: {p: {preset: zerion, cache_ignore: [cookie]}}").Providers["p"].CacheIgnore; len(got) != 1 {
		t.Errorf("a list that permits has become %v", got)
	}
}

func TestEditThatDropsACommandsEntryIsRefused(t *testing.T) {
	for _, row := range []struct{ path, document, a, b, x string }{
		{"callers.c.deny.zerion", "callers: {c: {addresses: [10.0.0.0/8], deny: {zerion: %s}}}", "{path: /a*}", "{path: /b*}", "{path: /x*}"},
		{"callers.c.allow.zerion", "callers: {c: {addresses: [10.0.0.0/8], allow: {zerion: %s}}}", "{path: /a*}", "{path: /b*}", "{path: /x*}"},
		{"providers.p.cache_bypass", "providers: {p: {preset: zerion, cache_bypass: %s}}", "/a", "/b", "/x"},
		{"plans.p.costs", "plans: {p: {extends: alchemy-free, costs: %s}}", "{rpc: a, cost: 1}", "{rpc: b, cost: 1}", "{rpc: x, cost: 1}"},
		{"plans.p.costs", "plans: {p: {extends: alchemy-free, costs: %s}}", "{rpc: a, cost: 1}", "{rpc: b, cost: 1}", "{rpc: 'alchemy_*', cost: 120}"},
		{"plans.p.costs", "plans: {p: {extends: alchemy-free, costs: %s}}", "{rpc: a, cost: 1}", "{rpc: b, cost: 1}", "{rpc: 'debug_*', cost: 40, throughput: 2000}"},
		{"proxy.cors.origins", "proxy: {cors: {origins: %s}}", "https://a.example", "https://b.example", "https://x.example"},
	} {
		with := func(entries ...string) *Document {
			if entries == nil {
				return additionsFile(t, fmt.Sprintf(row.document, "null"))
			}
			return additionsFile(t, fmt.Sprintf(row.document, "["+strings.Join(entries, ", ")+"]"))
		}
		a, b, x := row.a, row.b, row.x
		for _, c := range []struct {
			before, current, after []string
			isRefused              bool
		}{
			{[]string{a}, []string{a, x}, []string{a, b}, true},
			{[]string{a}, []string{x}, []string{b}, true},
			{[]string{a}, []string{a, x}, nil, true},
			{nil, []string{x}, []string{b}, true},
			{[]string{a}, []string{a, x}, []string{x, b, a}, false},
			{[]string{a}, []string{a, x}, []string{x}, false},
			{[]string{a, x}, []string{a, x}, []string{b}, false},
		} {
			merged, err := FileEdit{Before: with(c.before...).File(), After: with(c.after...).File()}.Apply(with(c.current...))
			if c.isRefused && !strings.Contains(fmt.Sprint(err), row.path+": the edit would drop") {
				t.Errorf("%s %v: %v, want a refusal", row.path, c, err)
			}
			if !c.isRefused && (err != nil || !merged.Document.Equal(with(c.after...))) {
				t.Errorf("%s %v: %v, want the file's list", row.path, c, err)
			}
		}
	}
}

func TestEditThatRevivesAGrantIsRefused(t *testing.T) {
	for _, row := range []struct {
		document, a, b, c string
		isGrant           bool
	}{
		{"callers: {x: {addresses: [10.0.0.0/8], providers: [%s]}}", "zerion", "coingecko", "alchemy", true},
		{"callers: {x: {addresses: [10.0.0.0/8], allow: {zerion: [%s]}}}", "{path: /a*}", "{path: /b*}", "{path: /c*}", true},
		{"callers: {x: {addresses: [%s]}}", "10.1.0.0/16", "10.2.0.0/16", "10.3.0.0/16", true},
		{"proxy: {cors: {origins: [%s]}}", "https://a.example", "https://b.example", "https://c.example", true},
		{"callers: {x: {addresses: [10.0.0.0/8], deny: {zerion: [%s]}}}", "{path: /a*}", "{path: /b*}", "{path: /c*}", false},
	} {
		with := func(entries ...string) *Document {
			return additionsFile(t, fmt.Sprintf(row.document, strings.Join(entries, ", ")))
		}
		before, current := with(row.a, row.b).File(), with(row.a)
		_, err := FileEdit{Before: before, After: with(row.a, row.b, row.c).File()}.Apply(current)
		if strings.Contains(fmt.Sprint(err), "would bring back") != row.isGrant {
			t.Errorf("%s: %v", row.document, err)
		}
		_, err = FileEdit{Before: before, After: with(row.a, row.c).File()}.Apply(current)
		if err != nil {
			t.Errorf("%s, without the removed entry: %v", row.document, err)
		}
	}
}

// The revisions are those of a release in which own rules replaced the built-in ones.
func TestOwnPriceOfAStoredPlanCanBeEdited(t *testing.T) {
	const month = "windows: {month: {limit: 1M, per: month}}"
	for _, row := range []struct{ name, file, stored, rule string }{
		{"alchemy-free", month, month, "rpc: mine"},
		{"openai", "unit: tokens, " + month, "unit: tokens, " + month, "path: /mine"},
		{"p", "extends: helius-free", "unit: credits, " + month, "rpc: mine"},
	} {
		text := func(fields string, cost int) string {
			return fmt.Sprintf("plans: {%s: {%s, costs: [{%s, cost: %d}]}}", row.name, fields, row.rule, cost)
		}
		edit := FileEdit{Before: additionsFile(t, text(row.file, 5)).File(), After: additionsFile(t, text(row.file, 6)).File()}
		merged, err := edit.Apply(stored(t, text(row.stored, 5)))
		if err != nil {
			t.Errorf("%s: %v", row.name, err)
			continue
		}
		if plan := merged.Document.Plans[row.name]; plan.Costs[0].Cost != 6*Unit || len(plan.Costs) < 2 || len(plan.Windows) != 1 {
			t.Errorf("%s: %s", row.name, treeOf(plan).appendJSON(nil))
		}
	}
}

func TestChangedWindowsAddNoEntries(t *testing.T) {
	const file = "plans: {p: {extends: alchemy-free%s}}"
	before := additionsFile(t, fmt.Sprintf(file, "")).File()
	after := additionsFile(t, fmt.Sprintf(file, ", costs: [{rpc: mine, cost: 7}], signals: [{status: 418, means: busy}]")).File()
	for name, row := range map[string]struct {
		change    func(*Plan)
		isRefused bool
	}{
		"a removed window": {change: func(p *Plan) { p.forgetWindow("throughput") }},
		"a removed period": {change: func(p *Plan) { p.forgetWindow("month") }},
		"a named period": {change: func(p *Plan) {
			p.Signals[slices.IndexFunc(p.Signals, func(s Signal) bool { return s.Means == MeansSpent })].Window = "month"
		}},
		"rules of another release": {change: func(p *Plan) {
			p.Costs = slices.Insert(p.Costs, 0, Cost{RPC: "net_version"}, Cost{RPC: "getIndexer*", Cost: 120 * Unit})
		}},
		"another price":           {change: func(p *Plan) { p.Costs[0].Cost++ }, isRefused: true},
		"a rule for all requests": {change: func(p *Plan) { p.Costs = []Cost{{Path: "*", Cost: 10 * Unit}} }, isRefused: true},
	} {
		current := additionsFile(t, fmt.Sprintf(file, ""))
		row.change(current.Plans["p"])
		merged, err := FileEdit{Before: before, After: after}.Apply(current)
		if (err != nil) != row.isRefused || (err == nil && priceOf(merged.Document.Plans["p"], "mine") != 7) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestReplacementKeepsStoredCosts(t *testing.T) {
	const text = "plans: {infura-core: {unit: credits, windows: {day: {limit: 400, per: day}}, costs: [{cost: %d, rpc: mine}]}}"
	current := stored(t, fmt.Sprintf(text, 7))
	for input, isKept := range map[string]bool{string(current.JSON()): true, string(current.Short()): true, fmt.Sprintf(text, 7): true, fmt.Sprintf(text, 8): false} {
		doc, _, err := current.ParseReplacement([]byte(input))
		if err != nil || (len(doc.Plans["infura-core"].Costs) == 1) != isKept || doc.Equal(current) != isKept {
			t.Errorf("%s: %v", input, err)
		}
	}
}

func TestOlderBuiltInEntriesAreNoCommands(t *testing.T) {
	const file = "providers: {p: {preset: alchemy-free%s}}\nplans: {alchemy-free: {extends: alchemy-free%s}}"
	text, err := ReadFile("testdata/plans-8555a26.yaml")
	if err != nil {
		t.Fatal(err)
	}
	current := additionsFile(t, fmt.Sprintf(file, "", ""))
	current.Plans["alchemy-free"] = stored(t, string(text)).Plans["alchemy-free"]
	p := current.Providers["p"]
	p.CacheBypass = []string{"/old"}
	current.Providers["p"] = p
	current.record("p", newPresetVersion("alchemy-free", treeOf(p).without("prefix")))
	for i, signal := range current.Plans["alchemy-free"].Signals {
		if signal.Means == MeansSpent {
			current.Plans["alchemy-free"].Signals[i].Window = "month"
		}
	}

	after := additionsFile(t, fmt.Sprintf(file, ", cache_bypass: [/mine]", ", costs: [{rpc: mine, cost: 7}], signals: [{status: 418, means: busy}]"))
	merged, err := FileEdit{Before: additionsFile(t, fmt.Sprintf(file, "", "")).File(), After: after.File()}.Apply(current)
	if err != nil || priceOf(merged.Document.Plans["alchemy-free"], "mine") != 7 {
		t.Error(err)
	}
}
