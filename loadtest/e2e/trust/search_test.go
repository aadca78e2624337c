package trust

import (
	"encoding/base64"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"apiproxy.internal/loadtest/internal/rig"
)

var base64Run = regexp.MustCompile(`[A-Za-z0-9+/]{24,}`)

// withDecoded appends each reading of the base64 in a text, as Basic authentication has it.
func withDecoded(text string) string {
	var all strings.Builder
	all.WriteString(text)
	for _, run := range base64Run.FindAllString(text, -1) {
		for offset := range 4 {
			decoded, _ := base64.RawStdEncoding.DecodeString(run[offset:])
			all.Write(decoded)
		}
	}
	return all.String()
}

// leak is a secret at a place other than its destination.
type leak struct{ secret, place string }

// search looks for every value that a secret has had. It also demands that each destination has
// received its secret, because otherwise the test has not used it.
func (l *lab) search() (leaks []leak) {
	l.recordFiles()
	for place, log := range l.seen {
		text := withDecoded(log.String())
		for _, s := range secrets {
			found := slices.ContainsFunc(l.values[s.id], func(value string) bool { return strings.Contains(text, value) })
			if found && place != s.destination {
				leaks = append(leaks, leak{s.id, place})
			}
			if !found && place == s.destination {
				l.t.Errorf("%s has not received the secret %s", place, s.id)
			}
		}
	}
	return leaks
}

// recordFiles reads the output, logs and data of all processes. The secrets' own files are elsewhere.
func (l *lab) recordFiles() {
	for _, s := range slices.Concat(l.Controllers, l.Nodes) {
		l.seen[inFiles].Write([]byte(s.Output()))
	}
	rig.Must(l.t, filepath.WalkDir(l.Dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(path)
		l.seen[inFiles].Write(text)
		return err
	}))
}
