package datadir

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/admission/totals"
	"apiproxy.internal/shared/files/durable"
	"apiproxy.internal/shared/testkit"
)

// open returns the directory as a new process finds it, and the problems that it reports.
func open(t *testing.T, path string) (*Dir, *[]Problem) {
	t.Helper()
	d, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	problems := new([]Problem)
	d.Observe(func(p Problem) { *problems = append(*problems, p) })
	return d, problems
}

func reserved(units int64) totals.Records { return totals.Records{"w": {Number: 7, Reserved: units}} }

// variants are the ways in which the tests damage a file: every shorter length, every single
// byte changed, and content that is valid JSON.
func variants(data []byte) (all [][]byte) {
	for i := range data {
		changed := slices.Clone(data)
		changed[i] ^= 1
		all = append(all, data[:i], changed)
	}
	return append(all, make([]byte, len(data)), []byte("{}"), []byte("null"), []byte("[]"))
}

func TestDamageToOneOfTwoLosesNothing(t *testing.T) {
	for _, name := range []string{"periods.json", "periods.json.new"} {
		dir := t.TempDir()
		d, _ := open(t, dir)
		testkit.Must(t, d.SavePeriods(reserved(1000)))
		testkit.Must(t, d.SavePeriods(reserved(5000)))
		path := filepath.Join(dir, name)
		intact, err := os.ReadFile(path)
		testkit.Must(t, err)
		// The variants are tried without a disk's delays, and one of them with the repair.
		for _, damaged := range variants(intact) {
			testkit.Must(t, os.WriteFile(path, damaged, 0o600))
			second, err := readCopy[totals.Records](d, periodsFile)
			ok := err == nil
			if (ok && second["w"].Reserved != 5000) || (!ok && name == "periods.json") {
				t.Errorf("%s as %q: the copy has %+v", name, damaged, second)
			}
		}
		for _, damaged := range [][]byte{nil, intact[:len(intact)/2], bytes.Replace(intact, []byte("5000"), []byte("4000"), 1), []byte("{}")} {
			testkit.Must(t, os.WriteFile(path, damaged, 0o600))
			next, _ := open(t, dir)
			got, err := next.Periods()
			if err != nil || got["w"].Reserved != 5000 || !next.PeriodsLostAt().IsZero() {
				t.Errorf("%s as %q: %+v, %v", name, damaged, got, err)
			}
			if repaired, _ := os.ReadFile(path); !bytes.Equal(repaired, intact) {
				t.Errorf("%s as %q was repaired to %q", name, damaged, repaired)
			}
		}
	}
}

// After a rollback the copy must not bring back the state from before it.
func TestAWriteOfAnOlderReleaseEndsTheCopy(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "periods.json")
	d, _ := open(t, dir)
	testkit.Must(t, d.SavePeriods(reserved(1000)))
	testkit.Must(t, durable.Write(path, []byte(`{"w":{"period":7,"reserved":5000}}`), 0o640))
	testkit.Must(t, os.Truncate(path, 10))
	d, _ = open(t, dir)
	if got, err := d.Periods(); err == nil || got != nil {
		t.Errorf("continued from %+v", got)
	}
}

func TestAFileOfAnOlderReleaseGetsACopy(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "periods.json")
	testkit.Must(t, os.WriteFile(path, []byte(`{"w":{"period":7,"reserved":5000}}`), 0o600))
	for range 2 {
		d, _ := open(t, dir)
		if got, err := d.Periods(); err != nil || got["w"].Reserved != 5000 {
			t.Errorf("%+v, %v", got, err)
		}
		testkit.Must(t, os.Remove(path))
	}
}

// A crash during the first write leaves only an unfinished file, and nothing was spent.
func TestAnUnfinishedFirstWriteIsNoDamage(t *testing.T) {
	dir := t.TempDir()
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "periods.json.first.new"), []byte(`{"w":{"per`), 0o600))
	d, problems := open(t, dir)
	if got, err := d.Periods(); got != nil || err != nil || len(*problems) > 0 {
		t.Errorf("%+v, %v, %+v", got, err, *problems)
	}
}

func TestADamagedCopyOfAMissingFileIsALoss(t *testing.T) {
	dir := t.TempDir()
	d, _ := open(t, dir)
	testkit.Must(t, d.SavePeriods(reserved(1000)))
	testkit.Must(t, os.Remove(filepath.Join(dir, "periods.json")))
	testkit.Must(t, os.Truncate(filepath.Join(dir, "periods.json.new"), 0))
	d, problems := open(t, dir)
	if _, err := d.Periods(); err == nil || len(*problems) != 1 {
		t.Errorf("%v, %+v", err, *problems)
	}
	d, _ = open(t, dir)
	if _, err := d.Periods(); err != nil || d.PeriodsLostAt().IsZero() {
		t.Errorf("after a restart: lost at %v, %v", d.PeriodsLostAt(), err)
	}
}

func TestLostTotalsAreRememberedUntilTheFileIsDeleted(t *testing.T) {
	for _, damaged := range []string{"", `{"w":{"per`, "{}", "null"} {
		dir := t.TempDir()
		testkit.Must(t, os.WriteFile(filepath.Join(dir, "periods.json"), []byte(damaged), 0o600))
		before := time.Now().Add(-time.Second) // file times may be coarse
		d, problems := open(t, dir)
		if _, err := d.Periods(); err == nil || len(*problems) != 1 || !strings.Contains((*problems)[0].Consequence, damagedPeriods) {
			t.Errorf("%q: %v, %+v", damaged, err, *problems)
		}
		testkit.Must(t, d.SavePeriods(reserved(1000)))
		d, _ = open(t, dir)
		if _, err := d.Periods(); err != nil || d.PeriodsLostAt().Before(before) {
			t.Errorf("%q: after a restart lost at %v, %v", damaged, d.PeriodsLostAt(), err)
		}
		kept := filepath.Join(dir, damagedPeriods)
		if text, _ := os.ReadFile(kept); string(text) != damaged {
			t.Errorf("%q is kept as %q", damaged, text)
		}
		testkit.Must(t, os.Remove(kept))
		if at := d.PeriodsLostAt(); !at.IsZero() {
			t.Errorf("%q: still lost at %v", damaged, at)
		}
	}
}

func TestEveryCopiedFileSurvivesDamage(t *testing.T) {
	for _, f := range files {
		if f.safety != copied {
			continue
		}
		d, problems := open(t, t.TempDir())
		if _, err := load[[]string](d, f); !errors.Is(err, fs.ErrNotExist) || len(*problems) > 0 {
			t.Errorf("%s before the first write: %v, %+v", f.name, err, *problems)
		}
		testkit.Must(t, save(d, f, []string{"<kept>"}))
		testkit.Must(t, os.Truncate(d.pathOf(f), 5))
		got, err := load[[]string](d, f)
		if err != nil || !slices.Equal(got, []string{"<kept>"}) || len(*problems) != 1 || d.ProblemCounts()["damaged"] != 1 {
			t.Errorf("%s: %q, %v, %+v", f.name, got, err, *problems)
		}
	}
}
