package broker

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/shared/testkit/waittest"
	"apiproxy.internal/shared/wire"
)

func mountDisk(t *testing.T, size string) string {
	t.Helper()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+size); err != nil {
		if os.Getenv("CI") != "" {
			t.Fatalf("cannot mount a small disk: %v; in CI nothing is skipped", err)
		}
		t.Skipf("SKIP: cannot mount a small disk: %v", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, 0) })
	return dir
}

func TestFirstStartNamesAFullDisk(t *testing.T) {
	dir := mountDisk(t, "4k")
	if err := os.WriteFile(filepath.Join(dir, "ballast"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	b, err := Open(within(t), Options{DataDir: dir})
	if err == nil {
		b.Close()
	}
	if !errors.Is(err, kv.ErrFull) || !strings.Contains(err.Error(), "the disk of --data-dir") {
		t.Errorf("error: %v", err)
	}
}

// TestDiskFillsUnderTheStore: a write that fails inside the server, because others took
// the space that was there a moment ago.
func TestDiskFillsUnderTheStore(t *testing.T) {
	dir := mountDisk(t, "4m")
	s := open(t, Options{DataDir: dir})
	t.Cleanup(s.Close) // before the disk goes
	ctx := within(t)
	cfg := s.Bucket(wire.ConfigBucket)
	must(cfg.Put(ctx, "k", []byte("v")))

	ballast := filepath.Join(dir, "ballast")
	f, err := os.Create(ballast)
	if err != nil {
		t.Fatal(err)
	}
	for _, size := range []int{64 << 10, 512} {
		for err = nil; err == nil; {
			_, err = f.Write(make([]byte, size))
		}
	}
	_ = f.Close()
	brief, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	if _, err := s.js().Publish(brief, cfg.subject("k"), make([]byte, 1<<20)); err == nil { // past the check of the space
		t.Fatal("there was space")
	}
	if _, err := cfg.Put(ctx, "k", nil); !errors.Is(err, kv.ErrFull) {
		t.Fatalf("without space: %v", err)
	}
	if e, err := cfg.Get(ctx, "k"); err != nil || string(e.Value) != "v" {
		t.Fatalf("reads go on: %+v %v", e, err)
	}
	must(s.Bucket(wire.BreakerBucket).Put(ctx, "memory", []byte("too")))

	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "writes work again", func() bool { _, err := cfg.Put(ctx, "k", []byte("w")); return err == nil })
	history, err := cfg.History(ctx, "k")
	if err != nil || len(history) != 2 || string(history[0].Value) != "v" || string(history[1].Value) != "w" {
		t.Fatalf("%+v %v", history, err)
	}
}
