// Package mutation checks the tests: it takes single rules out of the code, one at
// a time, and runs the test that is said to guard each. A rule whose test still
// passes is guarded by nothing. The source tree is not touched: the changed file
// reaches the compiler as an overlay (go help build, -overlay).
package mutation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Rule is one line of the design that code keeps and a test guards.
type Rule struct {
	Text string // the rule, as the documents say it
	File string // where it is kept, from the root of the repository
	Old  string // the code that keeps it; occurs once in File
	New  string // the same place with the rule taken out; must compile

	Package string // of the test, from the root of the repository
	Test    string // its name
}

// Verdict is what became of one Rule.
type Verdict struct {
	Rule
	Survived bool   // the test passed without the rule
	Output   string // of the test
}

// ErrNoVerdict is in the error of a rule whose code or test is not there any more.
var ErrNoVerdict = errors.New("no verdict")

// Mutate is the text of r.File without the rule.
func Mutate(root string, r Rule) (string, error) {
	text, err := os.ReadFile(filepath.Join(root, r.File))
	if err != nil {
		return "", err
	}
	if n := strings.Count(string(text), r.Old); n != 1 {
		return "", fmt.Errorf("%w: %s has %d times %q, want 1", ErrNoVerdict, r.File, n, r.Old)
	}
	return strings.Replace(string(text), r.Old, r.New, 1), nil
}

// Run takes the rule out and runs its test. root is the repository's; dir is for
// files of its own.
func Run(ctx context.Context, root, dir string, r Rule) (Verdict, error) {
	text, err := Mutate(root, r)
	if err != nil {
		return Verdict{}, err
	}
	changed, overlay := filepath.Join(dir, "changed.go"), filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(changed, []byte(text), 0o600); err != nil {
		return Verdict{}, err
	}
	replace, err := json.Marshal(map[string]map[string]string{"Replace": {filepath.Join(root, r.File): changed}})
	if err != nil {
		return Verdict{}, err
	}
	if err := os.WriteFile(overlay, replace, 0o600); err != nil {
		return Verdict{}, err
	}
	cmd := exec.CommandContext(ctx, "go", "test", "-count=1", "-vet=off", "-ldflags=-s", "-v", "-timeout=4m", "-overlay", overlay, "-run", "^"+r.Test+"$", "./"+r.Package)
	cmd.Dir, cmd.Env = root, append(cmd.Environ(), "RAPID_NOFAILFILE=true") // the failure is intended
	out, err := cmd.CombinedOutput()
	v := Verdict{Rule: r, Survived: err == nil, Output: string(out)}
	switch {
	case ctx.Err() != nil:
		return v, ctx.Err()
	case !strings.Contains(v.Output, "=== RUN   "+r.Test):
		return v, fmt.Errorf("%w: %s: the code without the rule does not compile, or there is no %s:\n%s", ErrNoVerdict, r.File, r.Test, out)
	}
	return v, nil
}
