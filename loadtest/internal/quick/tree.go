package main

import (
	"bytes"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

// changedFiles returns the changes of the working tree, or else those of the last commit,
// and the name of that source. A moved file counts in both places.
func changedFiles() (files []string, source string, err error) {
	tracked, err := output("git", "diff", "-z", "--name-only", "--no-renames", "HEAD", "--")
	if err != nil {
		return nil, "", err
	}
	untracked, err := output("git", "ls-files", "-z", "--others", "--exclude-standard")
	if err != nil {
		return nil, "", err
	}
	files = slices.Concat(tracked, untracked)
	if len(files) > 0 {
		return files, "the working tree", nil
	}
	files, err = output("git", "show", "-z", "--name-only", "--no-renames", "--first-parent", "--format=", "HEAD", "--")
	return files, "the last commit", err
}

// testedPackages returns the directories of the workspace's packages that have tests.
func testedPackages() ([]string, error) {
	packages, err := output("go", "list", "-e", "-f", "{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}", "work")
	for i, name := range packages {
		packages[i] = strings.TrimPrefix(name, "apiproxy.internal/")
	}
	return packages, err
}

// output runs a command and splits its output at line ends and zero bytes.
func output(program string, args ...string) ([]string, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		firstLine, _, _ := strings.Cut(stderr.String(), "\n")
		return nil, fmt.Errorf("%s %s: %w: %s", program, args[0], err, firstLine)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 || r == '\n' }), nil
}
