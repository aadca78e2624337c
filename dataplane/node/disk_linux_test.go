package node

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"apiproxy.internal/shared/testkit/waittest"
)

func TestFullAndReadOnlyDisksAreNamed(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=256k"); err != nil {
		if os.Getenv("CI") != "" {
			t.Fatalf("cannot mount a small disk: %v; in CI nothing is skipped", err)
		}
		t.Skipf("SKIP: cannot mount a small disk: %v", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	remount := func(flags uintptr) {
		waittest.Until(t, "the disk is mounted again", func() bool { // a file that is being written prevents it
			return syscall.Mount("", dir, "", syscall.MS_REMOUNT|flags, "") == nil
		})
	}
	b := startWithPlan(t, dir, fivePerPeriod)
	b.served(1)
	b.wantDiskProblem("disk_low")

	remount(syscall.MS_RDONLY)
	b.wantDiskRefusal("its disk or data directory is read-only", "read_only")
	b.wantDiskProblem("disk_failing")
	remount(0)
	if b.served(1) != 1 {
		t.Error("refused although the disk is writable again")
	}

	ballast := filepath.Join(dir, "ballast")
	_ = os.Remove(b.dataFile("periods.json.new")) // the next write would reuse its space
	if os.WriteFile(ballast, make([]byte, 1<<20), 0o600) == nil {
		t.Fatal("the disk is not full")
	}
	b.wantDiskRefusal("its disk is full", "full")
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	if got := b.served(10); got != 3 {
		t.Errorf("%d served after 2 of 5, once there is space", got)
	}
}
