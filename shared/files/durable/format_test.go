package durable

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func TestFormatVersions(t *testing.T) {
	type record struct{ N int64 }
	path := filepath.Join(t.TempDir(), "file.json")
	for _, c := range []struct {
		value              any
		versioned, without string
	}{
		{map[string]record{"a": {1<<62 + 1}}, `{"format":{"version":2},"a":{"N":4611686018427387905}}`, `{"a":{"N":4611686018427387905}}`},
		{map[string]record{}, `{"format":{"version":2}}`, `{"format":{"N":0}}`}, // as an older release writes it back
		{[]record{{1}}, `[{"format":{"version":2}},{"N":1}]`, `[{"N":1}]`},
		{[]record{}, `[{"format":{"version":2}}]`, `[]`},
	} {
		if text, err := Marshal(c.value, 2); err != nil || string(text) != c.versioned {
			t.Errorf("Marshal = %s, %v; want %s", text, err, c.versioned)
		}
		for text, version := range map[string]int{c.without: 1, c.versioned: 2} {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			got := reflect.New(reflect.TypeOf(c.value))
			if err := Read(path, got.Interface(), version); err != nil || !reflect.DeepEqual(got.Elem().Interface(), c.value) {
				t.Errorf("%s: read %v, %v", text, got.Elem(), err)
			}
			err := CheckFormat(path, 1)
			if errors.Is(err, ErrNewerFormat) != (version > 1) || (err != nil && !strings.Contains(err.Error(), path)) {
				t.Errorf("%s for a reader of version 1: %v", text, err)
			}
		}
	}
}
