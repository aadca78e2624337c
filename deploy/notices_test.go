package deploy_test

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	noticesFile   = "../THIRD_PARTY_NOTICES"
	noticesHeader = `Third-party notices

API Proxy is under the Apache License 2.0; see LICENSE. Its programs contain parts of Go and of the
modules below. Each text follows the names of the files that it is from.

The container images also contain Mozilla's list of certificate authorities, which is under the
Mozilla Public License 2.0: https://mozilla.org/MPL/2.0/

"make docs" writes this file.
`
)

var (
	releasedProgram = regexp.MustCompile(`\./\w+/cmd/[\w-]+`)
	legalFile       = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying|copyright|notice|patents)([-_]\w+)?(\.(md|txt))?$`)
)

// TestNotices compares THIRD_PARTY_NOTICES with the modules that a release links. The file names no
// versions, so it changes only with a module or its licence.
func TestNotices(t *testing.T) {
	t.Parallel()
	files := linkedLegalFiles(t)
	want := renderNotices(t, files)
	if *update {
		err := os.WriteFile(noticesFile, []byte(want), 0o644)
		if err != nil {
			t.Fatal(err)
		}
	}
	got := readText(t, noticesFile)
	for name := range files {
		if !strings.Contains(got, "\n"+name+"\n") {
			t.Errorf("THIRD_PARTY_NOTICES lacks %s", name)
		}
	}
	if got != want {
		t.Error("THIRD_PARTY_NOTICES is out of date; run make docs")
	}
}

// linkedLegalFiles returns the paths of the licences and notices that apply to linked packages, by the
// names that they get in the notices. Code that a module has taken from elsewhere may have its own.
func linkedLegalFiles(t *testing.T) map[string]string {
	files := map[string]string{}
	licensed := map[string]bool{}
	for _, line := range linkedPackages(t) {
		fields := strings.Split(line, "\t")
		module, root, dir := fields[0], fields[1], fields[2]
		for ; strings.HasPrefix(dir, root); dir = filepath.Dir(dir) {
			entries, err := os.ReadDir(dir)
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range entries {
				if !e.IsDir() && legalFile.MatchString(e.Name()) {
					files[path.Join(module, strings.TrimPrefix(dir, root), e.Name())] = filepath.Join(dir, e.Name())
					licensed[module] = true
				}
			}
		}
		if !licensed[module] {
			t.Fatalf("%s is linked, but has no licence file", module)
		}
	}
	// Some distributions move Go's own files out of GOROOT. The Go project's modules have the same texts.
	for _, name := range []string{"LICENSE", "PATENTS"} {
		files["Go (runtime and standard library): "+name] = files["golang.org/x/sys/"+name]
	}
	return files
}

// linkedPackages has a line for each third-party package in a release: its module, the module's folder
// and its own.
func linkedPackages(t *testing.T) (lines []string) {
	const format = "{{if and .Module (not .Module.Main)}}{{.Module.Path}}\t{{.Module.Dir}}\t{{.Dir}}{{end}}"
	programs := releasedProgram.FindAllString(readText(t, "release/build.sh"), -1)
	for _, system := range []string{"linux", "darwin"} {
		for _, arch := range []string{"amd64", "arm64"} {
			cmd := exec.CommandContext(t.Context(), "go", append([]string{"list", "-deps", "-f", format}, programs...)...)
			cmd.Dir = ".."
			cmd.Env = append(os.Environ(), "GOOS="+system, "GOARCH="+arch, "CGO_ENABLED=0", "GOWORK=")
			cmd.Stderr = t.Output()
			out, err := cmd.Output()
			if err != nil {
				t.Fatal(err)
			}
			lines = append(lines, strings.Split(strings.TrimSpace(string(out)), "\n")...)
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

// renderNotices prints equal texts once.
func renderNotices(t *testing.T, files map[string]string) string {
	var texts []string
	names := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		text := strings.Trim(strings.ReplaceAll(readText(t, files[name]), "\r\n", "\n"), "\n")
		if names[text] == nil {
			texts = append(texts, text)
		}
		names[text] = append(names[text], name)
	}
	var notices strings.Builder
	notices.WriteString(noticesHeader)
	rule := strings.Repeat("=", 80)
	for _, text := range texts {
		fmt.Fprintf(&notices, "\n%s\n%s\n%s\n\n%s\n", rule, strings.Join(names[text], "\n"), rule, text)
	}
	return notices.String()
}

func readText(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// The tests in loadtest/docker look into the images themselves, but not into all of them.
func TestEveryImageCopiesTheLicences(t *testing.T) {
	for _, stage := range strings.Split(readText(t, "Dockerfile"), "\nFROM ")[1:] {
		name, _, _ := strings.Cut(stage, "\n")
		if strings.Contains(stage, "\nENTRYPOINT ") && !strings.Contains(stage, " /usr/share/doc/api-proxy\n") {
			t.Errorf("%s has no licences", name)
		}
	}
}
