package rotation

import (
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"apiproxy.internal/shared/testkit"
)

func openPlain(t *testing.T) *os.File {
	t.Helper()
	file, err := os.OpenFile("log", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	testkit.Must(t, err)
	t.Cleanup(func() { _ = file.Close() })
	return file
}

// logs returns the files of the current folder, without the marker and the time in a name.
func logs(t *testing.T) map[string]string {
	t.Helper()
	names, err := filepath.Glob("log*")
	testkit.Must(t, err)
	all := map[string]string{}
	for _, name := range names {
		text, err := os.ReadFile(name)
		testkit.Must(t, err)
		if strings.HasPrefix(name, "log.kept-") {
			name = "kept"
		}
		all[name] += string(text)
	}
	return all
}

// Each file holds two letters. A lowercase letter is a write, and an uppercase one is a write of a
// release that does not rotate.
func TestRotation(t *testing.T) {
	type files = map[string]string
	for steps, want := range map[string]files{
		"a b c d e f g h i":              {"log": "i", "log.auto-1": "gh", "log.auto-2": "ef", "log.auto-3": "cd"},
		"a stop start b c":               {"log": "c", "log.auto-1": "ab"},
		"a start b c":                    {"log": "c", "log.auto-1": "ab"},
		"a reopen b start c":             {"log": "c", "log.auto-1": "ab"},
		"A B C start a b c d e f g h i":  {"log": "i", "log.auto-1": "gh", "log.auto-2": "ef", "log.auto-3": "cd", "kept": "ABC"},
		"A start a stop start b c d":     {"log": "d", "log.auto-1": "bc", "kept": "Aa"},
		"a stop A start b":               {"log": "b", "kept": "aA"},
		"a A B start b":                  {"log": "b", "kept": "aAB"},
		"a rename reopen b c d":          {"log": "d", "log.auto-1": "bc", "log.1": "a"},
		"a rename b c reopen d e":        {"log": "e", "log.auto-1": "cd", "log.1": "ab"},
		"a b c d e tight f":              {"log": "ef", "log.auto-1": "cd"},
		"A B start a b c full d empty e": {"log": "ce", "kept": "AB"},
	} {
		t.Run(steps, func(t *testing.T) {
			t.Chdir(t.TempDir())
			const reserve = 10
			room := int64(100)
			limits := Limits{FileSize: 2, Reserve: reserve, Free: func(string) int64 {
				free := reserve + room
				for _, text := range logs(t) {
					free -= int64(len(text))
				}
				return free
			}}
			w := limits.Bound(openPlain(t))
			for step := range strings.FieldsSeq(steps) {
				switch step {
				case "start": // Without a stop before it, this follows a crash.
					w = limits.Bound(openPlain(t))
				case "stop":
					testkit.Must(t, w.Close())
				case "reopen":
					next := limits.Bound(openPlain(t))
					testkit.Must(t, w.Close())
					w = next
				case "rename":
					testkit.Must(t, os.Rename("log", "log.1"))
				case "tight":
					room = 5
				case "full":
					room = 0
				case "empty":
					room = 100
				case strings.ToUpper(step):
					_, err := io.WriteString(openPlain(t), step)
					testkit.Must(t, err)
				default:
					if _, err := io.WriteString(w, step); (err != nil) != (room == 0) {
						t.Errorf("writing %s with room for %d: %v", step, room, err)
					}
				}
			}
			if got := logs(t); !maps.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
		})
	}
}

func TestLinksAreLeftAlone(t *testing.T) {
	t.Chdir(t.TempDir())
	testkit.Must(t, os.Symlink("elsewhere", "log"))
	if file := openPlain(t); (Limits{}).Bound(file) != io.WriteCloser(file) {
		t.Error("a symbolic link would be rotated")
	}
}
