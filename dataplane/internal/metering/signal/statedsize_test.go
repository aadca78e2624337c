package signal

import (
	"bytes"
	"compress/gzip"
	"slices"
	"testing"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

func TestStatedSize(t *testing.T) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write(make([]byte, maxPlain+1))
	_ = w.Close()
	for name, c := range map[string]struct {
		coding string
		body   []byte
		want   int
	}{
		"gzip":             {"GZIP", packed.Bytes(), maxPlain + 1},
		"another coding":   {"br", packed.Bytes(), 0},
		"trailing newline": {"gzip", slices.Concat(packed.Bytes(), []byte("\n")), 0},
		"plain":            {"gzip", []byte("{}\x00\x00"), 0},
		"empty":            {"gzip", nil, 0},
	} {
		got := http1.StatedSize([]byte(c.coding), c.body)
		if got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
	a := &Answer{Body: packed.Bytes(), Fields: []http1.Field{{Name: []byte("Content-Encoding"), Value: []byte("gzip")}}}
	allocations := testing.AllocsPerRun(10, func() { new(body).open(a, nil) })
	if allocations > 0 {
		t.Error("a body that is too large for signals was inflated")
	}
}
