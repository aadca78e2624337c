package commands

import (
	"regexp"
	"strings"
	"testing"
)

func TestHelp(t *testing.T) {
	for args, want := range map[string]string{
		"--help":            `(?s)^[^\n]+\n\nUsage:[^:]+:\n  init [^\n]+\n  run .*Exit codes`,
		"limits set --help": `(?s)^set changes a rate limit.*--help  `,
		"limits sett":       `^apiproxy: unknown command "limits sett"; did you mean`,
	} {
		var out strings.Builder
		process := Process{Out: &out, Err: &out, Lookup: func(string) (string, bool) { return "", false }}
		Run(t.Context(), process, strings.Fields(args))
		if !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("apiproxy %s does not match %s:\n%s", args, want, &out)
		}
	}
}
