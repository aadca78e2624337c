package store

import (
	"bytes"
	"testing"
)

func TestReplaceBodyRevivesNothing(t *testing.T) {
	k := key("r", "v")
	resource := k.Bytes[:k.Group]
	for name, row := range map[string]struct {
		meanwhile func(s *Store)
		want      string
	}{
		"unchanged":   {func(*Store) {}, "head converted"},
		"resized":     {func(s *Store) { s.Resize(40_000, 1000, 0) }, "head converted"},
		"replaced":    {func(s *Store) { s.Put(k, &Entry{Body: []byte("newer"), Until: 5}, 0) }, "newer"},
		"invalidated": {func(s *Store) { s.Invalidate(resource) }, ""},
		"purged":      {func(s *Store) { s.Purge(func([]byte) bool { return true }) }, ""},
	} {
		s := New(20_000, 1000, heap)
		s.Put(k, &Entry{Head: []byte("head "), Body: []byte("original"), Until: 5}, 0)
		row.meanwhile(s)
		s.ReplaceBody(resource, []byte("original"), []byte("converted"), 1)
		if head, body, _ := s.get(k, 5, nil, nil); string(head)+string(body) != row.want {
			t.Errorf("%s: %q %q", name, head, body)
		}
		if _, _, found := s.get(k, 6, nil, nil); found {
			t.Errorf("%s: the entry has outlived its time", name)
		}
		check(t, s)
	}
}

func TestReplaceBodyWhileTheLogWraps(t *testing.T) {
	s := New(5000, 1000, heap)
	k := key("r", "v")
	s.Put(k, &Entry{Head: []byte("head"), Until: 5}, 0)
	var old []byte
	for i := range 100 {
		want := bytes.Repeat([]byte{byte(i)}, 300+20*i)
		s.ReplaceBody(k.Bytes[:k.Group], old, want, 0)
		if head, body, _ := s.get(k, 0, nil, nil); string(head) != "head" || !bytes.Equal(body, want) {
			t.Fatalf("round %d: %q, %d bytes", i, head, len(body))
		}
		check(t, s)
		old = want
	}
}
