package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/mutation"
)

const root = "../../.."

func workspace(t *testing.T) (packages []string) {
	t.Helper()
	t.Chdir(root)
	packages, err := testedPackages()
	if err != nil {
		t.Fatal(err)
	}
	return packages
}

// runs reports whether the arguments of go test select a test.
func runs(args []string, dir, test string) bool {
	if !slices.Contains(args, "./"+dir) {
		return false
	}
	i := slices.Index(args, "-run")
	return i < 0 || regexp.MustCompile(args[i+1]).MatchString(test)
}

func TestEveryRuleIsGuardedByTheAreaOfItsFile(t *testing.T) {
	packages := workspace(t)
	for _, rule := range mutation.Rules {
		commands := newPlan([]string{areaOf(rule.File)}, packages).commands()
		if !slices.ContainsFunc(commands, func(args []string) bool { return runs(args, rule.Package, rule.Test) }) {
			t.Errorf("a change of %s does not run %s of %s", rule.File, rule.Test, rule.Package)
		}
	}
}

func TestEveryFileHasAnArea(t *testing.T) {
	t.Chdir(root)
	if _, err := os.Stat(".git"); err != nil {
		t.Skip("SKIP: this is no git checkout")
	}
	files, err := output("git", "ls-files", "-z")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if areaOf(file) == "" {
			t.Errorf("%s belongs to no area; add it to areas.go", file)
		}
	}
}

func TestAreasNameOnlyExistingPathsAndTests(t *testing.T) {
	packages := workspace(t)
	paths := slices.Clone(slow)
	for _, a := range areas {
		paths = append(paths, a.paths...)
		for _, p := range a.paths {
			if areaOf(p) != a.name {
				t.Errorf("%s is in the areas %s and %s", p, areaOf(p), a.name)
			}
		}
		for _, s := range a.also {
			if !slices.Contains(packages, s.dir) {
				t.Errorf("area %s: %s is no package with tests", a.name, s.dir)
			}
			source := testSource(t, s.dir)
			for _, test := range s.tests {
				if !strings.Contains(source, "\nfunc "+test+"(") {
					t.Errorf("area %s: %s has no %s", a.name, s.dir, test)
				}
			}
		}
	}
	for _, p := range paths {
		if _, err := os.Stat(p); err != nil {
			t.Errorf("areas.go: %v", err)
		}
	}
}

func testSource(t *testing.T, dir string) string {
	t.Helper()
	files, err := filepath.Glob(dir + "/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	var source strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		source.Write(text)
	}
	return source.String()
}

func TestAreaOf(t *testing.T) {
	for file, want := range map[string]string{
		"shared/quota/period/period.go":          "quota",
		"shared/periodic/new.go":                 "config",
		"shared/cli/internal/envfile/envfile.go": "config",
		"dataplane/internal/cache/turn/x.go":     "cache",
		"README.md":                              docs,
		"docs/img/status.png":                    docs,
		"monitoring/runbooks/NodeIsDown.md":      docs,
		"a-new-directory/dataplane/notes.txt":    "",
	} {
		if got := areaOf(file); got != want {
			t.Errorf("%s is in area %q, want %q", file, got, want)
		}
	}
}

func TestParseAreas(t *testing.T) {
	names, err := parseAreas("quota, cache docs")
	if err != nil || !slices.Equal(names, []string{"quota", "cache", "docs"}) {
		t.Errorf("got %q, %v", names, err)
	}
	_, err = parseAreas("quota qouta")
	if err == nil || !strings.Contains(err.Error(), `"qouta"`) || !strings.Contains(err.Error(), strings.Join(areaNames(), ", ")) {
		t.Errorf("the error must have the wrong name and all areas: %v", err)
	}
}

func TestSuitesOfOnePackageAreMerged(t *testing.T) {
	p := plan{}
	for _, s := range []suite{
		only("a", "TestA"), whole("a"),
		whole("b"), only("b", "TestB"),
		judge("c", 9), only("c", "TestC"), judge("c", 2),
		score("x"), score("y"),
	} {
		p.add(s)
	}
	want := [][]string{
		{"./a", "./b"},
		{"./c", "-run", "^(TestC|TestSeeds)$", "-seeds", "9"},
		{"./" + scorecard, "-tags=scorecard", "-ldflags=-checklinkname=0", "-rows", "x|y"},
	}
	if got := p.commands(); !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestChangedFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	// A git hook that runs the tests sets variables that point to the real repository.
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "GIT_") {
			t.Setenv(name, "")
			os.Unsetenv(name)
		}
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	const commit = "git add -A && git -c user.name=test -c user.email=test@example.com commit -q -m change"
	for _, step := range []struct{ script, source, files string }{
		{"git init -q && echo a >a && echo b >b && echo ignored >.gitignore && " + commit, "the last commit", ".gitignore|a|b"},
		{"echo more >>a", "the working tree", "a"},
		{commit + " && touch ignored", "the last commit", "a"},
		{"mkdir new && touch 'new/é x'", "the working tree", "new/é x"},
		{"git mv b c", "the working tree", "b|c|new/é x"},
		{commit, "the last commit", "b|c|new/é x"},
	} {
		if _, err := output("sh", "-c", step.script); err != nil {
			t.Fatal(err)
		}
		files, source, err := changedFiles()
		if err != nil || source != step.source || strings.Join(files, "|") != step.files {
			t.Errorf("after %s: %s changes %q (%v), want %s and %q", step.script, source, files, err, step.source, step.files)
		}
	}
}
