package config_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

const budgeted = `
plans:
  p: {unit: CU, windows: {second: {limit: 500, per: 1s}, month: {limit: 1M, per: month}}, costs: [{path: "*", cost: 1, month: 20}]}
providers:
  eth: {upstream: "http://127.0.0.1:1", auth: {type: none}, plan: p, accounts: {main: {renews: {day: 15}}}}
  web: {upstream: "http://127.0.0.1:2", auth: {type: none}}
`

func TestBudgetsFollowTheFirstAccount(t *testing.T) {
	doc, _, err := config.Parse([]byte(budgeted + `
callers:
  job: {addresses: [10.0.0.0/8], budgets: {eth: {m: {limit: 5k, per: month}, s: {limit: 100, per: 1s, enforce: false}}, web: {d: {limit: 9, per: day}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, b := range doc.Budgets() {
		for _, w := range b.Windows {
			got = append(got, fmt.Sprintf("%s %s %s day %d %t", w.Name, w.Usual, b.Rules.Unit, w.Calendar.Day, w.Unenforced))
		}
	}
	want := []string{"budget/job/eth/m 20 CU day 15 false", "budget/job/eth/s 20 CU day 0 true", "budget/job/web/d 1 requests day 0 false"}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	text, err := json.Marshal(doc)
	if err != nil {
		t.Fatal(err)
	}
	past, err := config.CanonicalLimits(text)
	if err != nil || len(doc.Windows()) != 5 || !reflect.DeepEqual(past.Windows(), doc.Windows()) {
		t.Errorf("the history has other windows: %v", err)
	}
}

func TestBudgetProblems(t *testing.T) {
	const day, job = "{d: {limit: 100, per: day}}", "job: {addresses: [10.0.0.0/8], "
	for _, c := range []struct{ text, says string }{
		{"callers: {" + job + "budgets: {eht: " + day + "}}}", "no such provider"},
		{"callers: {" + job + "budgets: {eth: {}}}}", "1 to 4 windows"},
		{"callers: {" + job + "budgets: {eth: {d: {limit: 1}}}}}", "d.per"},
		{"callers: {" + job + "budgets: {eth: {d: {limit: 10, per: day}}}}}", "always refused"},
		{"callers: {" + job + "providers: [web], budgets: {eth: " + day + "}}}", "has no effect"},
		{"callers: {" + job + "budgets: {eth: " + day + "}}}", "unrestricted"},
		{"callers: {" + job + "budgets: {eth: " + day + "}}, anonymous: {budgets: {web: " + day + "}}}", "unrestricted"},
		{"callers: {" + job + "budgets: {eth: " + day + "}}, anonymous: {providers: [web]}}", ""},
		{"callers: {" + job + "budgets: {eth: " + day + "}}, anonymous: {budgets: {eth: " + day + "}}}", ""},
		{"callers: {" + job + "budgets: {eth: " + day + "}}}\nproxy: {unknown_callers: refuse}", ""},
	} {
		_, warnings, err := config.Parse([]byte(budgeted + c.text))
		said := fmt.Sprint(warnings, err)
		if !strings.Contains(said, c.says) || (c.says == "" && (err != nil || strings.Contains(said, "unrestricted"))) {
			t.Errorf("%s: %s, want %q", c.text, said, c.says)
		}
	}
	if _, _, err := config.Parse([]byte(strings.Replace(budgeted, "per: 1s", "per: 1s, enforce: false", 1))); err == nil {
		t.Error("a plan's window may be unenforced")
	}
}
