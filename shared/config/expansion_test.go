package config

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestRepeatedTextCountsTowardsTheSize(t *testing.T) {
	long := strings.Repeat("a", 100_000)
	lookup := func(string) (string, bool) { return "/" + long, true }
	bypass := func(entries string) string {
		return "providers: {p: {upstream: 'http://127.0.0.1:1', cache_bypass: [" + entries + "]}}"
	}
	extending := "plans:\n  base: {windows: {day: {limit: 5, per: day}}, costs: [{path: /" + long + ", cost: 1}]}\n"
	for i := range maxExtending {
		extending += fmt.Sprintf("  p%d: {extends: base}\n", i)
	}
	for name, text := range map[string]string{
		"aliases of a text":        "x-a: &a /" + long + "\n" + bypass(strings.Repeat("*a,", 3000)),
		"aliases of a name":        "x-a: &a {? " + long + " : 1}\nx-b: [" + strings.Repeat("*a,", 3000) + "]",
		"merged objects":           "x-a: &a {b: " + long + "}\nx-b: [" + strings.Repeat("{<<: *a},", 3000) + "]",
		"a variable in one text":   bypass(`"` + strings.Repeat("${A}", 20_000) + `"`),
		"a variable in many texts": bypass(strings.Repeat(`"${A}",`, 20_000)),
		"a variable in cost rules": "plans: {alchemy-free: {costs: [{cost: 1, path: '" + strings.Repeat("${A}", 20_000) + "'}]}}",
		"extends":                  extending,
	} {
		_, _, err := ParseOwnFile([]byte(text), lookup)
		problems, _ := errors.AsType[Problems](err)
		if !errors.Is(err, ErrTooLarge) || len(problems) != 1 || !strings.Contains(err.Error(), "larger than 1 MiB") {
			t.Errorf("%s: %.300v", name, err)
		}
	}
	if _, _, err := ParseOwnFile([]byte("x-a: &a /"+long+"\n"+bypass(`*a, *a, *a, "${A}", "${A}"`)), lookup); err != nil {
		t.Errorf("a document within the size: %.300v", err)
	}
}
