package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// The users of the Dockerfile. The nodes (65532) share the group with the
// controller, so both read the NATS secret; the admin token is the controller's
// alone.
const (
	controlUser = 65533
	group       = 65532
)

// secrets are made at the first start and never touched again: a second start
// must not lock out the nodes that are running.
var secrets = []struct {
	name string
	mode fs.FileMode
}{
	{"nats-secret", 0o440},
	{"cluster-secret", 0o400}, // of several controllers
	{"admin-token", 0o400},
}

// prepare makes the secrets in dir and hands over the folders of own,
// "PATH:UID:GID,...", which the container engine makes as root's.
func prepare(dir, own string, stdout io.Writer) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, s := range secrets {
		path := filepath.Join(dir, s.name)
		made, err := makeSecret(path, s.mode)
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		if made {
			fmt.Fprintln(stdout, "made", path)
		} else {
			fmt.Fprintln(stdout, "kept", path)
		}
	}
	if own == "" {
		return nil
	}
	for entry := range strings.SplitSeq(own, ",") {
		if err := handOver(entry, stdout); err != nil {
			return fmt.Errorf("OPS_OWN, %q: %w", entry, err)
		}
	}
	return nil
}

// flush makes what was written to a file, or the names in a folder, last; a variable
// for a test.
var flush = (*os.File).Sync

// makeSecret writes a new secret unless there is one. It appears with its
// content and owner or not at all, also after a loss of power: a file that was left
// empty would be a password that is empty.
func makeSecret(path string, mode fs.FileMode) (made bool, err error) {
	if info, err := os.Stat(path); err == nil {
		if info.Size() == 0 {
			return false, errors.New("the file is empty; delete it to generate a new one at the next start")
		}
		return false, nil
	} else if !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	unfinished := path + ".new"
	_ = os.Remove(unfinished) // of a start that was cut off
	if err := writeSecret(unfinished, mode); err != nil {
		_ = os.Remove(unfinished)
		return false, err
	}
	if err := os.Rename(unfinished, path); err != nil {
		return false, err
	}
	folder, err := os.Open(filepath.Dir(path))
	if err != nil {
		return false, err
	}
	err = flush(folder)
	return true, errors.Join(err, folder.Close())
}

func writeSecret(path string, mode fs.FileMode) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode)
	if err != nil {
		return err
	}
	_, err = file.WriteString(rand.Text() + rand.Text() + "\n")
	if err == nil && os.Getuid() == 0 { // else all run as one user, as in a test
		err = file.Chown(controlUser, group)
	}
	if err == nil {
		err = flush(file)
	}
	return errors.Join(err, file.Close())
}

// handOver makes the folder of "PATH:UID:GID" and gives it to that user.
func handOver(entry string, stdout io.Writer) error {
	words := strings.Split(entry, ":")
	if len(words) != 3 {
		return errors.New("use PATH:UID:GID")
	}
	uid, err1 := strconv.Atoi(words[1])
	gid, err2 := strconv.Atoi(words[2])
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	if err := os.MkdirAll(words[0], 0o755); err != nil {
		return err
	}
	err := chown(words[0], uid, gid)
	if err != nil {
		// Some shared folders of a virtual machine refuse chown, but let every user write.
		fmt.Fprintf(stdout, "warning: %v; if user %d cannot write there, run \"chmod a+w\" on the host directory\n", err, uid)
		inheritPublicMode(words[0])
		return nil
	}
	fmt.Fprintln(stdout, "handed over", entry)
	return nil
}

// chown is a variable for a test.
var chown = os.Chown

// inheritPublicMode lets everyone write to dir if everyone may write to its parent.
func inheritPublicMode(dir string) {
	parent, err := os.Stat(filepath.Dir(dir))
	if err == nil && parent.Mode()&0o002 != 0 {
		_ = os.Chmod(dir, parent.Mode()) // The warning already says what to do if this fails.
	}
}
