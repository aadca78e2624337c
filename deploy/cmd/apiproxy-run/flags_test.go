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
