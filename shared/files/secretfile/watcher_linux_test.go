package secretfile

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"apiproxy.internal/shared/testkit"
)

func TestWatcher(t *testing.T) {
	const removed, same, reload, prune = "<removed>", "<same>", "<reload>", "<prune>"
	// Each step is followed by one poll.
	type step struct{ do, want string }
	for name, c := range map[string]struct {
		optional bool
		steps    []step
		changes  int
	}{
		"two polls agree":   {false, []step{{"new", "old"}, {same, "new"}, {same, "new"}}, 1},
		"half written":      {false, []step{{"n", "old"}, {"ne", "old"}, {"new", "old"}, {same, "new"}}, 1},
		"rewritten":         {false, []step{{"old", "old"}, {same, "old"}}, 0},
		"empty":             {false, []step{{" \n", "old"}, {same, "old"}, {same, "old"}}, 0},
		"missing":           {false, []step{{removed, "old"}, {same, "old"}, {"new", "old"}, {same, "new"}}, 1},
		"reload revokes":    {false, []step{{removed, "old"}, {reload, ""}, {same, ""}}, 0},
		"reload is at once": {false, []step{{"new", "old"}, {reload, "new"}, {same, "new"}}, 0},
		"pruned":            {false, []step{{removed, "old"}, {prune, ""}}, 0},
		"optional removed":  {true, []step{{removed, "old"}, {same, ""}, {same, ""}, {"new", ""}, {same, "new"}}, 2},
		"optional emptied":  {true, []step{{"", "old"}, {same, ""}}, 1},
		"optional swapped":  {true, []step{{removed, "old"}, {"old", "old"}, {same, "old"}}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "secret")
			testkit.Must(t, os.WriteFile(path, []byte("old"), 0o600))
			synctest.Test(t, func(t *testing.T) {
				w, changes := &Watcher{Optional: c.optional}, 0
				_, err := w.Read(path, MaxSecret)
				testkit.Must(t, err)
				go w.Run(t.Context(), func([]string) { changes++ })
				for i, s := range c.steps {
					switch s.do {
					case same:
					case removed:
						testkit.Must(t, os.Remove(path))
					case reload:
						w.Reload()
					case prune:
						w.Prune()
						w.Prune()
					default:
						testkit.Must(t, os.WriteFile(path, []byte(s.do), 0o600))
					}
					time.Sleep(watchEvery) // virtual
					synctest.Wait()
					if got, _ := w.Read(path, MaxSecret); string(got) != s.want {
						t.Errorf("step %d: %q, want %q", i, got, s.want)
					}
				}
				if changes != c.changes {
					t.Errorf("%d changes, want %d", changes, c.changes)
				}
			})
		})
	}
}

// Kubernetes writes a new directory, and then replaces the link ..data.
func TestWatcherFollowsSwappedLinks(t *testing.T) {
	dir := t.TempDir()
	mount := func(value string) {
		testkit.Must(t, os.Mkdir(filepath.Join(dir, value), 0o700))
		testkit.Must(t, os.WriteFile(filepath.Join(dir, value, "key"), []byte(value), 0o600))
		testkit.Must(t, os.Symlink(value, filepath.Join(dir, "..tmp")))
		testkit.Must(t, os.Rename(filepath.Join(dir, "..tmp"), filepath.Join(dir, "..data")))
	}
	path := filepath.Join(dir, "key")
	testkit.Must(t, os.Symlink("..data/key", path))
	var w Watcher
	for _, value := range []string{"old", "new"} {
		mount(value)
		w.poll()
		w.poll()
		if got, err := w.Read(path, MaxSecret); string(got) != value {
			t.Errorf("%q, %v, want %s", got, err, value)
		}
	}
}

func TestWatcherReadsAPipeOnce(t *testing.T) {
	path := namedPipe(t)
	go os.WriteFile(path, []byte("secret"), 0o600)
	var w Watcher
	for range 2 {
		if got, err := w.Read(path, MaxSecret); string(got) != "secret" {
			t.Errorf("%q, %v", got, err)
		}
		w.poll()
		w.poll()
		w.Reload()
	}
}

// The first reader found no value, so it must learn of the one that the second reader found.
func TestWatcherReportsAFileThatReadFound(t *testing.T) {
	path := filepath.Join(t.TempDir(), "late")
	var w Watcher
	w.Read(path, MaxSecret)
	testkit.Must(t, os.WriteFile(path, []byte("secret"), 0o600))
	w.Read(path, MaxSecret)
	if first, second := w.poll(), w.poll(); len(first) != 1 || len(second) != 0 {
		t.Errorf("the polls report %q and %q", first, second)
	}
}
