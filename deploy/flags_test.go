package deploy_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the generated files of make docs")

// helpEntry is a flag as cli.Usage prints it.
var helpEntry = regexp.MustCompile(`(?m)^  (--\S+(?: \S+)?)(  \[\w+\])?\n +(.*)$`)

// TestFlagsPage compares docs/reference/flags.md with the --help of the servers.
func TestFlagsPage(t *testing.T) {
	t.Parallel()
	var want strings.Builder
	want.WriteString("# Flags\n\nGenerated from `--help` by `make docs`. Each flag has an environment variable: `--log-dir` is `APIPROXY_LOG_DIR`. " +
		"The flag wins. Flags that only print something and exit have none. For `apiproxy` see [the command line](cli.md).\n")
	flags := map[string][]string{}
	for _, program := range []string{"dataplane", "controlplane"} {
		cmd := exec.CommandContext(t.Context(), "go", "run", "-ldflags=-s", ".", "--help")
		cmd.Dir = "../" + program + "/cmd/" + program
		help, err := cmd.CombinedOutput()
		entries := helpEntry.FindAllStringSubmatch(string(help), -1)
		if err != nil || len(entries) == 0 || len(entries) != strings.Count(string(help), "\n  --") {
			t.Fatalf("%s --help: %v, %d flags read of\n%s", program, err, len(entries), help)
		}
		for _, m := range entries {
			line := fmt.Sprintf("- `%s`: %s\n", m[1], m[3])
			section := program
			if i := slices.Index(flags["dataplane"], line); i >= 0 {
				flags["dataplane"] = slices.Delete(flags["dataplane"], i, i+1)
				section = "Both programs"
			}
			flags[section] = append(flags[section], line)
		}
	}
	for _, section := range []string{"Both programs", "dataplane", "controlplane"} {
		fmt.Fprintf(&want, "\n## %s\n\n%s", section, strings.Join(flags[section], ""))
	}
	const page = "../docs/reference/flags.md"
	if *update {
		if err := os.WriteFile(page, []byte(want.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(page); err != nil || string(got) != want.String() {
		t.Errorf("docs/reference/flags.md differs from --help (%v); run make docs", err)
	}
}
