package manual

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

var (
	update   = flag.Bool("update", false, "write the output that differs into the pages")
	programs = flag.String("programs", "", "a folder with apiproxy, apiproxy-run, allinone and dataplane; default: build them")
)

func TestMain(m *testing.M) { e2e.Main(m) }

// TestBlocks needs no proxy, so make test finds a block that is neither run nor exempt.
func TestBlocks(t *testing.T) {
	for _, page := range pages(t) {
		read(t, page)
	}
}

func TestPages(t *testing.T) {
	if !*update {
		e2e.Slow(t)
	}
	for _, tool := range []string{"bash", "curl", "jq"} {
		_, err := exec.LookPath(tool)
		if err != nil {
			e2e.Unavailable(t, tool+" is not installed")
		}
	}
	bin := *programs
	if bin == "" {
		var err error
		bin, err = rig.CurrentBin(rig.CommandPackage, rig.RunPackage, rig.AllInOnePackage, rig.NodePackage)
		rig.Must(t, err)
	}
	// Pages mostly wait, so more of them run at once than t.Parallel would allow.
	running := make(chan struct{}, 6)
	var all sync.WaitGroup
	for _, page := range pages(t) {
		running <- struct{}{}
		all.Go(func() {
			defer func() { <-running }()
			t.Run(filepath.Base(page), func(t *testing.T) { follow(t, bin, page) })
		})
	}
	all.Wait()
}

func pages(t *testing.T) []string {
	guides, err := filepath.Glob("../../../docs/guides/*.md")
	if len(guides) == 0 {
		t.Fatal("there are no guides: ", err)
	}
	return append(guides, "../../../README.md", "../../../docs/deploy.md", "../../../docs/operations.md", "../../../docs/failures.md")
}

func read(t *testing.T, page string) (lines []string, steps []step) {
	text, err := os.ReadFile(page)
	rig.Must(t, err)
	lines = strings.Split(string(text), "\n")
	steps, err = parse(lines)
	if err != nil {
		t.Fatalf("%s: %v", page, err)
	}
	if len(steps) == 0 && filepath.Base(page) != "fixed-address.md" { // The Docker test runs that page.
		t.Fatalf("%s has no command to try", page)
	}
	return lines, steps
}

// follow runs the commands of a page in their order.
func follow(t *testing.T, bin, page string) {
	lines, steps := read(t, page)
	var r *reader
	var differing []step
	for i, s := range steps {
		if i == 0 || s.setup != steps[i-1].setup {
			r = newReader(t, bin, s.setup)
		}
		printed := settled(r, s)
		if matches(s.output, printed) {
			continue
		}
		if !*update {
			t.Fatalf("line %d: $ %s\nprints\n%s\nbut the page shows\n%s", s.line, s.command, printed, s.output)
		}
		s.output = printed
		differing = append(differing, s)
	}
	if len(differing) > 0 {
		rig.Must(t, os.WriteFile(page, []byte(rewrite(lines, differing)), 0o644))
	}
}

var onlyShows = regexp.MustCompile(`^apiproxy ((accounts|breaker|budgets|callers|keys|limits|nodes|providers|status|usage)( list)?($| -| \|)|explain )`)

// settled runs a step, and repeats one that only shows state until it matches.
func settled(r *reader, s step) (printed string) {
	patience := e2e.Patience
	if *update {
		patience = 3 * time.Second
	}
	rig.Poll(context.Background(), patience, 200*time.Millisecond, func() bool {
		printed = r.run(s.command)
		return matches(s.output, printed) || !onlyShows.MatchString(s.command)
	})
	return printed
}

// rewrite returns the page with the output of these steps.
func rewrite(lines []string, steps []step) string {
	for _, s := range slices.Backward(steps) {
		var output []string
		for line := range strings.Lines(s.output) {
			output = append(output, strings.TrimRight(s.margin+line, " \r\n"))
		}
		lines = slices.Replace(lines, s.from, s.to, output...)
	}
	return strings.Join(lines, "\n")
}
