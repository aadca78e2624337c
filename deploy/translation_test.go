package deploy_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// translated are the pages that are the chapters of docs/zh/operations.md, in its order.
var translated = []string{
	"operations",
	"install/compose",
	"install/kubernetes",
	"operate/upgrade",
	"operate/high-availability",
	"operate/redis",
	"operate/security",
	"operate/load-tests",
	"operate/migrate-from-openresty",
}

// TestTranslation compares the skeleton of docs/zh/operations.md with that of its originals:
// headings by level, tables by their rows and the code in their cells, and commands.
func TestTranslation(t *testing.T) {
	got := skeleton(t, "../docs/zh/operations.md", "")[1:] // without its title
	for _, page := range translated {
		for _, want := range skeleton(t, "../docs/"+page+".md", "#") {
			if len(got) == 0 || got[0] != want {
				t.Fatalf("docs/zh/operations.md is not in step with docs/%s.md:\nwant %s\ngot  %q", page, want, got[:min(1, len(got))])
			}
			got = got[1:]
		}
	}
	if len(got) > 0 {
		t.Fatalf("docs/zh/operations.md ends with what no English page has: %q", got)
	}
}

// TestQuickStart is about the first two blocks of commands, the same in both languages.
func TestQuickStart(t *testing.T) {
	commands := func(file string) []string {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		parts := strings.SplitN(yamlBlock.ReplaceAllString(string(text), ""), "```", 5)
		if len(parts) < 5 {
			t.Fatalf("%s has fewer than two blocks of commands", file)
		}
		lines := strings.Split(strings.TrimPrefix(parts[1], "bash")+strings.TrimPrefix(parts[3], "bash"), "\n")
		for i, line := range lines {
			lines[i] = strings.TrimSpace(comment.ReplaceAllString(line, ""))
		}
		return lines
	}
	if want, got := commands("../README.md"), commands("../docs/zh/quickstart.md"); !slices.Equal(want, got) {
		t.Errorf("docs/zh/quickstart.md begins with other commands than README.md:\nwant %q\ngot  %q", want, got)
	}
}

var (
	comment   = regexp.MustCompile(`(^|\s)# .*$`)
	yamlBlock = regexp.MustCompile("(?s)```yaml.*?```")
	codeSpan  = regexp.MustCompile("`[^`]+`")
)

// skeleton is a line for each part of a page that every language has in common.
// Its headings get deeper in front.
func skeleton(t *testing.T, file, deeper string) (parts []string) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	code := false
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		switch {
		case strings.HasPrefix(line, "```"):
			code = !code
			parts = append(parts, line)
		case code:
			parts = append(parts, strings.TrimSpace(comment.ReplaceAllString(line, "")))
		case strings.HasPrefix(line, "#"):
			level, _, _ := strings.Cut(line, " ")
			parts = append(parts, deeper+level)
		case strings.HasPrefix(line, "|"):
			spans := codeSpan.FindAllString(line, -1)
			slices.Sort(spans) // a translation has them in another order
			parts = append(parts, "| "+strings.Join(slices.Compact(spans), " "))
		}
	}
	return parts
}
