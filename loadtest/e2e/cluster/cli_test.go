package cluster

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

var update = flag.Bool("update", false, "write the answers into docs/reference/cli.md")

// TestCommandLine runs the examples of docs/reference/cli.md against a real cluster, in their
// order, and compares what they print.
func TestCommandLine(t *testing.T) {
	for _, tool := range []string{"bash", "curl", "jq"} {
		if _, err := exec.LookPath(tool); err != nil {
			e2e.Unavailable(t, tool+" is not installed")
		}
	}
	for _, page := range []string{"../../../docs/reference/cli.md", "testdata/commands.md"} {
		t.Run(filepath.Base(page), func(t *testing.T) { runExamples(t, page) })
	}
}

func runExamples(t *testing.T, page string) {
	c := start(t, 3, "proxy: {unknown_callers: allow}", func(o *cluster.Options) { o.Version = "0.7.0" })
	dir := t.TempDir()
	bin, err := rig.CurrentBin("apiproxy.internal/controlplane/cmd/apiproxy")
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	run := func(command string) string {
		cmd := exec.Command("bash", "-c", command)
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "HOME=" + dir, "PWD=" + dir, "TZ=UTC",
			"APIPROXY_SERVER=" + c.ControlURL(), "APIPROXY_TOKEN=" + clustertest.Token, "APIPROXY_AUTHOR=ann"}
		out, _ := cmd.CombinedOutput() // an example may show a refusal
		return string(out)
	}
	examples := regexp.MustCompile("(?s)```console\n(.*?)```")
	got := examples.ReplaceAllStringFunc(string(text), func(example string) string {
		var ran strings.Builder
		for line := range strings.Lines(strings.TrimSuffix(strings.TrimPrefix(example, "```console\n"), "```")) {
			if command, ok := strings.CutPrefix(line, "$ "); ok {
				ran.WriteString(line + run(strings.ReplaceAll(command, "http://localhost:8080", c.URL(0))))
			}
		}
		return "```console\n" + ran.String() + "```"
	})
	if *update {
		if err := os.WriteFile(page, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want := strings.Split(steady(string(text)), "\n")
	for i, line := range strings.Split(steady(got), "\n") {
		if i >= len(want) || line != want[i] {
			t.Fatalf("line %d of %s does not say %q; after a wanted change: go test -run CommandLine ./loadtest/e2e/cluster -update", i+1, filepath.Base(page), line)
		}
	}
}

// varying is what differs from run to run.
var varying = regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d|until \d\d:\d\d:\d\d|\d+[smhd] ago|after [\d.]+[µm]?s|\d+ left|127\.0\.0\.1:\d+| +`)

func steady(text string) string { return varying.ReplaceAllString(text, " ") }
