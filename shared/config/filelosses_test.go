package config

import (
	"fmt"
	"strings"
	"testing"
)

func noEnvironment(string) (string, bool) { return "", false }

// replay takes a first file and then steps, of which those with "$ " are what a command publishes
// and the others are files. It returns what is in force, and the error of the last step.
func replay(t *testing.T, steps []string) (current *Document, err error) {
	t.Helper()
	current = editedDocument(t, steps[0])
	file := current.File()
	for _, step := range steps[1:] {
		if err != nil {
			t.Fatalf("before %s: %v", step, err)
		}
		text, byCommand := strings.CutPrefix(step, "$ ")
		next := editedDocument(t, text)
		if !byCommand {
			var merged MergedEdit
			merged, err = FileEdit{Before: file, After: next.File()}.Apply(current)
			file, next = next.File(), merged.Document
		}
		if err == nil {
			current = next.WithCommands(current.Commands().Next(current.JSON(), next.JSON(), byCommand))
		}
	}
	return current, err
}

func TestEditsBetweenCommands(t *testing.T) {
	const (
		a, b    = "{name: a, value_env: A}", "{name: b, value_env: B}"
		hasA    = "callers: {c: {tokens: [" + a + "]}}"
		hasB    = "callers: {c: {tokens: [" + b + "]}}"
		hasBoth = "callers: {c: {tokens: [" + a + "," + b + "]}}"
		low     = "callers: {c: {priority: low}}"
		lowA    = "callers: {c: {priority: low, tokens: [" + a + "]}}"
		zerion  = "providers: {c: {preset: zerion-demo}}"
		keyA    = "providers: {c: {preset: zerion-demo, accounts: {default: {keys: [" + a + "]}}}}"
		keyB    = "providers: {c: {preset: zerion-demo, accounts: {default: {keys: [" + b + "]}}}}"
		p       = "providers: {p: {UP}}"
		pq      = "providers: {p: {UP}, q: {preset: alchemy-free}}"
		ai      = "providers: {p: {UP}, q: {preset: openai}}"
		slow    = "providers: {p: {UP}, q: {timeout: {read: 7s}, hedge: {after: 1s}}}"
		namesQ  = ", rate_limit: {per_provider: {q: {rate: 1}}}, callers: {c: {providers: [q], allow: {q: [{rpc: eth_call}]}, budgets: {q: {day: {limit: 900, per: day}}}}}"
	)
	renamed := strings.NewReplacer("{c:", "{d:").Replace
	limited := func(rate string) string { return zerion + ", rate_limit: {per_provider: {c: {rate: " + rate + "}}}" }
	for name, row := range map[string]struct {
		steps         []string
		want, refused string
	}{
		"a revert leaves a removed token out":   {steps: []string{hasBoth, "$ " + hasB, hasB, hasBoth}, want: hasB},
		"a revert to only removed tokens":       {steps: []string{hasA, "$ " + hasB, hasB, hasA}, refused: "tokens.a: a command has removed"},
		"the file removes the last token":       {steps: []string{hasBoth, "$ " + hasB, hasA}, want: "callers: {c: {}}"},
		"a revert undoes the file's removal":    {steps: []string{hasBoth, hasB, hasBoth}, want: hasBoth},
		"a command brings a token back":         {steps: []string{hasBoth, "$ " + hasB, "$ " + hasBoth, hasB, hasBoth}, want: hasBoth},
		"a revert to a removed key in auth":     {steps: []string{zerion, "$ " + keyB, keyB, zerion}, refused: "providers.c.auth: a command has removed"},
		"a revert to only removed keys":         {steps: []string{keyA, "$ " + keyB, keyB, keyA}, refused: "keys.a: a command has removed"},
		"a rename that loses a token":           {steps: []string{hasA, "$ " + hasBoth, renamed(hasA)}, refused: "renaming it to d would lose what commands have changed: tokens"},
		"a rename that loses a setting":         {steps: []string{hasA, "$ " + lowA, renamed(hasA)}, refused: "changed: priority"},
		"a rename that takes the setting along": {steps: []string{hasA, "$ " + lowA, renamed(lowA)}, want: renamed(lowA)},
		"a rename that loses a key":             {steps: []string{zerion, "$ " + keyB, renamed(zerion)}, refused: "renaming it to d"},
		"a rename that takes the key along":     {steps: []string{zerion, "$ " + keyB, renamed(keyB)}, want: renamed(keyB)},
		"a rename that loses a limit":           {steps: []string{limited("2"), "$ " + limited("1"), renamed(limited("2"))}, refused: "per_provider.c.rate"},
		"a rename without commands":             {steps: []string{zerion, renamed(zerion)}, want: renamed(zerion)},
		"another caller is no rename":           {steps: []string{hasA, "$ " + lowA, renamed(hasB)}, want: renamed(hasB)},
		"a cut file":                            {steps: []string{hasA, "$ " + lowA, ""}, refused: "write callers: {}"},
		"a file cut after the heading":          {steps: []string{hasA, "$ " + lowA, "callers: "}, refused: "incomplete"},
		"the file follows a command":            {steps: []string{hasA, "$ ", ""}},
		"the file deletes its own caller":       {steps: []string{low, "$ " + lowA, "callers: {}"}},
		"a setting of an added caller goes":     {steps: []string{"", "$ " + hasA, low, ""}, want: hasA},
		"the file has taken a caller over":      {steps: []string{"", "$ " + hasA, hasA, "callers: {}"}},
		"rules for an added provider":           {steps: []string{p, "$ " + pq, p + namesQ}, want: pq + namesQ},
		"those rules are reverted":              {steps: []string{p, "$ " + pq, p + namesQ, p}, want: pq},
		"a setting of an added provider":        {steps: []string{p, "$ " + ai, slow}, want: strings.Replace(slow, "q: {", "q: {preset: openai, ", 1)},
		"that setting is reverted":              {steps: []string{p, "$ " + ai, slow, p}, want: ai},
		"that provider is removed meanwhile":    {steps: []string{p, "$ " + ai, slow, "$ " + p, "providers: {}"}, want: "providers: {}"},
		"a provider that nobody has added":      {steps: []string{p, p + namesQ}, refused: "no such provider"},
		"a provider that the edit deletes":      {steps: []string{pq + namesQ, p + namesQ}, refused: "no such provider"},
		"a blank list":                          {steps: []string{low, "callers: {c: {providers: }}"}, refused: "callers.c.providers: has no value"},
		"a blank list is filled":                {steps: []string{pq + ", rate_limit: {}, callers: {c: {allow: {q: }}}", pq + namesQ}, want: pq + namesQ},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := replay(t, row.steps)
			if (err == nil) != (row.refused == "") || !strings.Contains(fmt.Sprint(err), row.refused) {
				t.Fatalf("error %v, want %q", err, row.refused)
			}
			if want := editedDocument(t, row.want); err == nil && !got.Equal(want) {
				t.Errorf("differs at %v", lostChanges("", nil, want.tree(), got.tree()))
			}
		})
	}
}

func TestBlankRules(t *testing.T) {
	for text, closed := range map[string]string{
		"providers:\n      # - zerion":                  "providers: []",
		"allow:\n      zerion:\n        # - {path: /a}": "deny: {zerion: [{path: '*'}]}",
		"allow:\n      # zerion: [{path: /a}]":          "providers: []",
		"providers: null":                               "",
		"allow: {zerion: ~}":                            "",
		"deny:\n      zerion:":                          "",
	} {
		file := []byte("callers:\n  c:\n    " + text + "\n")
		doc, warnings, err := ParseOwnFile(file, noEnvironment)
		if err != nil || !doc.Equal(editedDocument(t, "callers: {c: {"+closed+"}}")) {
			t.Fatalf("%s is not read as {%s}: %v", text, closed, err)
		}
		_, _, byAPI := Parse(file)
		_, _, byCheck := ParseFile(file, noEnvironment)
		for i, report := range []error{Problems(warnings), doc.BlankRules(), byAPI, byCheck} {
			if strings.Contains(fmt.Sprint(report), "has no value") != (closed != "") {
				t.Errorf("%s: report %d is %v", text, i, report)
			}
		}
	}
}

func TestRevivedSecretsAreNamed(t *testing.T) {
	both := editedDocument(t, "callers: {c: {tokens: [{name: a, value_env: A}, {name: b, value_env: B}]}}")
	one := editedDocument(t, "callers: {c: {tokens: [{name: a, value_env: A}]}}")
	record := CommandRecord{}.Next(both.JSON(), one.JSON(), true)
	if got := record.Revived(both); len(got) != 1 || got[0].Path != "callers.c.tokens.b" || record.Revived(one) != nil {
		t.Errorf("the warnings are %v", got)
	}
}
