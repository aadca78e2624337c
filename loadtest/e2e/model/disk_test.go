//go:build linux

package model

import (
	"fmt"
	"os"
	"syscall"
	"testing"

	"apiproxy.internal/loadtest/e2e"
)

const diskSize = 64 << 20

// mountDisk gives a directory a small file system of its own, which a test may fill.
func mountDisk(t *testing.T, dir string) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", diskSize)); err != nil {
		e2e.Unavailable(t, "cannot mount a small disk: "+err.Error())
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
}
