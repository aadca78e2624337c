package rig

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Releases are the released commits, oldest first. A new release is one more line.
var Releases = []string{
	"611025b",
	"8555a26",
	"f43711ad",
	"10831ba7",
	"cf7b2108",
	"f67d8f16",
	"eb5e78be",
	"7fe239ef",
	"73bee471",
	"cc7ff4cd",
	"dc77866e",
	"70687a13",
	"c7f2b259",
	"38bc99aa",
}

// ErrNoHistory means that git cannot provide a commit.
var ErrNoHistory = errors.New("run this in a git clone, not a source archive; a shallow clone needs git fetch --unshallow")

// CompileRelease builds the node and the controller of a commit, and returns their directory. It is
// below bin, so that they are linked only once.
func CompileRelease(commit, bin, tempDir string) (string, error) {
	source, err := os.MkdirTemp(tempDir, "release-")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(source) }()
	if err := Unpack(commit, source); err != nil {
		return "", err
	}
	dir, err := filepath.Abs(filepath.Join(bin, "release", commit))
	if err != nil {
		return "", err
	}
	return dir, Compile(source, dir, NodePackage, ControllerPackage)
}

// Unpack writes the source of a commit into dir, from the repository around the working directory.
func Unpack(commit, dir string) error {
	var archive []byte
	root, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err == nil {
		archive, err = exec.Command("git", "-C", string(bytes.TrimSpace(root)), "archive", commit).Output()
	}
	if err != nil {
		return fmt.Errorf("git cannot read commit %s (%w): %w", commit, err, ErrNoHistory)
	}
	extract := exec.Command("tar", "-xf", "-", "-C", dir)
	extract.Stdin = bytes.NewReader(archive)
	if out, err := extract.CombinedOutput(); err != nil {
		return fmt.Errorf("unpacking commit %s: %w\n%s", commit, err, out)
	}
	return nil
}
