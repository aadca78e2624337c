package restored

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

const fileName = "origin.json"

func writtenAt(t *testing.T, dir string) time.Time {
	t.Helper()
	info, err := os.Stat(filepath.Join(dir, fileName))
	if err != nil {
		t.Fatal(err)
	}
	return info.ModTime()
}

func TestOnlyACopyIsARestore(t *testing.T) {
	replace := func(dir string, backup []byte) error {
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
		if err := os.Mkdir(dir, 0o750); err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(dir, fileName), backup, 0o600)
	}
	for name, row := range map[string]struct {
		change     func(dir string, backup []byte) error
		isRestored bool
	}{
		"a restart":       {func(string, []byte) error { return nil }, false},
		"new permissions": {func(dir string, _ []byte) error { return os.Chmod(filepath.Join(dir, fileName), 0o600) }, false},
		"an upgrade":      {func(dir string, _ []byte) error { return os.Remove(filepath.Join(dir, fileName)) }, false},
		"a damaged file":  {func(dir string, _ []byte) error { return replace(dir, []byte("{")) }, false},
		"a new directory": {replace, true},
		"copied over": {func(dir string, backup []byte) error {
			return os.WriteFile(filepath.Join(dir, fileName), backup, 0o600)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			dir, now := filepath.Join(t.TempDir(), "data"), time.Date(2026, time.March, 9, 10, 0, 0, 0, time.UTC)
			start := func() time.Time {
				now = now.Add(time.Hour)
				origin, err := Check(filepath.Join(dir, fileName), now)
				if err != nil {
					t.Fatal(err)
				}
				return origin.RestoredAt()
			}
			start()
			backup, err := os.ReadFile(filepath.Join(dir, fileName))
			if err != nil {
				t.Fatal(err)
			}
			for backedUp := writtenAt(t, dir); !writtenAt(t, dir).After(backedUp); {
				start() // File times advance only with the kernel's tick.
			}
			if err := row.change(dir, backup); err != nil {
				t.Fatal(err)
			}
			first := start()
			if first.Equal(now) != row.isRestored || first.IsZero() == row.isRestored || !start().Equal(first) {
				t.Errorf("restored at %v", first)
			}
		})
	}
}

// rsync leaves a file alone that has not changed since the backup.
func TestRenewChangesTheFileAndIsNoRestore(t *testing.T) {
	path, now := filepath.Join(t.TempDir(), fileName), time.Date(2026, time.March, 9, 10, 0, 0, 0, time.UTC)
	origin, _ := Check(path, now)
	backup, _ := os.ReadFile(path)
	origin.Renew(now.Add(time.Minute))
	if renewed, _ := os.ReadFile(path); string(renewed) == string(backup) {
		t.Errorf("the file is still %s", backup)
	}
	if next, err := Check(path, now.Add(time.Hour)); err != nil || !next.RestoredAt().IsZero() {
		t.Errorf("restored at %v: %v", next.RestoredAt(), err)
	}
}

func TestBackupTimeLastsUntilTheTotalsAreWritten(t *testing.T) {
	dir, written := t.TempDir(), time.Date(2026, time.March, 9, 10, 0, 0, 0, time.UTC)
	origin, _ := Check(filepath.Join(dir, "data", fileName), written)
	origin.Renew(written)
	if err := os.CopyFS(filepath.Join(dir, "copy"), os.DirFS(filepath.Join(dir, "data"))); err != nil {
		t.Fatal(err)
	}
	for start, want := range []bool{true, true, false} {
		now := written.Add(time.Duration(start+1) * time.Hour)
		origin, _ := Check(filepath.Join(dir, "copy", fileName), now)
		if at, isRestored := origin.BackupTime(); isRestored != want || (want && !at.Equal(written)) {
			t.Errorf("start %d: %v, %v", start, at, isRestored)
		}
		if start == 1 {
			origin.Renew(now)
		}
	}
}
