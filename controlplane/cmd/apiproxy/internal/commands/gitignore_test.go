package commands

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestInitKeepsKeysAndDataOutOfGit(t *testing.T) {
	for _, row := range []struct{ file, before, want string }{
		{"apiproxy.yaml", "", ".env\napiproxy-data/\n"},
		{"apiproxy.yaml", "node_modules", "node_modules\n.env\napiproxy-data/\n"},
		{"apiproxy.yaml", "/.env\r\n", "/.env\r\napiproxy-data/\n"},
		{"prod.yaml", "", ".env\nprod-data/\n"},
		{"#a[1].yaml", "# .env\n", "# .env\n.env\n\\#a\\[1]-data/\n"},
	} {
		t.Chdir(t.TempDir())
		if row.before != "" {
			err := os.WriteFile(".gitignore", []byte(row.before), 0o600)
			if err != nil {
				t.Fatal(err)
			}
		}
		code, _, problems := newShell(t).run("init coingecko-demo -f " + row.file)
		got, err := os.ReadFile(".gitignore")
		if code != Done || string(got) != row.want {
			t.Errorf("%+v: %q, %v, %s", row, got, err, problems)
		}
	}
}

// A reader follows the guides in the folder of apiproxy init, which may be a git repository.
func TestGuidesWriteOnlyWhereGitIgnores(t *testing.T) {
	_, err := exec.LookPath("git")
	if err != nil {
		t.Skip("SKIP: ", err)
	}
	pages, _ := filepath.Glob("../../../../../docs/guides/*.md")
	var manual strings.Builder
	for _, page := range append(pages, "../../../../../README.md", "../../../../../docs/deploy.md", "../../../../../docs/operations.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, block := range regexp.MustCompile("(?s)```(\\w*)\n(.*?)```").FindAllStringSubmatch(string(text), -1) {
			if block[1] == "" || block[1] == "bash" || block[1] == "console" {
				manual.WriteString(strings.ReplaceAll(block[2], "\\\n", ""))
			}
		}
	}
	for _, start := range regexp.MustCompile(`(?m)^.*\b(dataplane|controlplane) .*--listen.*`).FindAllString(manual.String(), -1) {
		if !strings.Contains(start, "--data-dir") || !strings.Contains(start, "--log-dir") {
			t.Errorf("this writes to ./data or ./logs: %s", start)
		}
	}
	written := regexp.MustCompile(`(?: >>?|--data-dir|--log-dir) ([a-z.][\w./-]*)`).FindAllStringSubmatch(manual.String(), -1)
	if len(written) < 5 {
		t.Fatalf("the guides write only %q", written)
	}
	t.Chdir(t.TempDir())
	newShell(t).run("init coingecko-demo")
	git := func(args ...string) error {
		cmd := exec.CommandContext(t.Context(), "git", args...)
		cmd.Env = []string{"GIT_CONFIG_NOSYSTEM=1"}
		return cmd.Run()
	}
	err = git("init")
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range written {
		if git("check-ignore", match[1]) != nil {
			t.Errorf("git add . would take %s", match[1])
		}
	}
}
