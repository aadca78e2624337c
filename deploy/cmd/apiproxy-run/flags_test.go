package main

import (
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
)

// "apiproxy run" passes on only the flags that it knows. Its own test ties them to the reference.
func TestCommandKnowsEveryFlag(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/cli.md")
	if err != nil {
		t.Fatal(err)
	}
	row := regexp.MustCompile("(?m)^\\| `apiproxy run` .*").FindString(string(page))
	var help strings.Builder
	run([]string{"--help"}, &help, io.Discard)
	flags := regexp.MustCompile(`(?m)^  (--[a-z-]+)`).FindAllStringSubmatch(help.String(), -1)
	if len(flags) == 0 {
		t.Fatalf("the help lists no flags:\n%s", &help)
	}
	for _, match := range flags {
		if match[1] != "--version" && !strings.Contains(row, "`"+match[1]+"`") {
			t.Errorf("apiproxy run lacks %s", match[1])
		}
	}
}

// The command may not import this program, so it repeats the flags' descriptions.
func TestCommandHasTheSameHelp(t *testing.T) {
	source, err := os.ReadFile("../../../controlplane/cmd/apiproxy/internal/commands/run.go")
	if err != nil {
		t.Fatal(err)
	}
	var help strings.Builder
	run([]string{"--help"}, &help, io.Discard)
	own := strings.Join(strings.Fields(help.String()), " ")
	flags := regexp.MustCompile(`flags\.\w+\("([a-z-]+)", .*"(.*)"\)`).FindAllStringSubmatch(string(source), -1)
	if len(flags) == 0 {
		t.Fatal("the command has no flags")
	}
	for _, match := range flags {
		if !strings.Contains(own, strings.ReplaceAll(match[2], "`", "")) {
			t.Errorf("apiproxy run describes --%s in other words", match[1])
		}
	}
}
