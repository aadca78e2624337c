package rig

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
)

// Releases are the released commits, oldest first. A new release is one more line.
var Releases = []string{
	"611025b",
	"8555a26",
	"f43711ad",
	"10831ba7",
}

// ErrNoHistory means that git cannot provide a commit.
var ErrNoHistory = errors.New("run this in a git clone, not a source archive; a shallow clone needs git fetch --unshallow")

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
