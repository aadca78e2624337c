package closures

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/wire"
)

// closedNames commits all commands and lists what is closed.
func (s *Closures) closedNames(now time.Time) string {
	s.Commit(s.Decided())
	return strings.Join(slices.Sorted(maps.Keys(s.Closed(now))), " ")
}

func TestCommandIsStoredFirst(t *testing.T) {
	s := New(noon, 1, wire.StoredClosures{})
	s.Close(noon, "account/a", time.Time{}, "ann", "")
	stored := s.Stored(noon)
	s.Report(noon, report(wire.Generation{}, wire.Closure{Name: "w", LeftMS: 5}), anything)
	if news := s.news(noon, wire.Generation{}); news != "w=5" || len(stored.Closures) != 1 {
		t.Fatalf("before the write nodes are sent %q, and the store gets %+v", news, stored)
	}
	heard := s.Decided()
	s.Commit(stored.Generation)
	if news := s.news(noon, heard); news != "account/a=-1" {
		t.Errorf("after the write nodes are sent %q", news)
	}
}

func TestOpenLeavesLongerNames(t *testing.T) {
	s := New(noon, 1, wire.StoredClosures{})
	s.Close(noon, "account/up/main", time.Time{}, "ann", "")
	s.Close(noon, "key/up/main/1", time.Time{}, "ann", "")
	s.Report(noon, report(wire.Generation{}, wire.Closure{Name: "window/up/main/day", LeftMS: -1}, wire.Closure{Name: "key/up/main/2/f00", LeftMS: -1}), anything)
	want := s.closedNames(noon)
	for _, name := range []string{"account/up", "key/up/main", "window/up/main"} { // of a shared account "up"
		s.Open(noon, name, "ann", "")
	}
	if got := s.closedNames(noon); got != want {
		t.Errorf("closed: %s, want %s", got, want)
	}
}

func TestNodesOnlyRestoreLostCommands(t *testing.T) {
	s := New(noon, 1, wire.StoredClosures{})
	s.Open(at(5), "resumed-later", "ann", "")
	s.Open(at(1), "resumed-earlier", "ann", "")
	s.Close(at(1), "paused", time.Time{}, "ann", "")
	s.Commit(s.Decided())
	for name, left := range map[string]int64{"lost": -1, "resumed-later": -1, "resumed-earlier": -1, "paused": 1} {
		s.Report(at(6), report(s.Decided(), wire.Closure{Name: name, LeftMS: left, Author: "bob", Since: at(3)}), func(string) bool { return false })
	}
	if got := s.closedNames(at(7)); got != "lost paused resumed-earlier" {
		t.Errorf("closed: %s", got)
	}
}

// A command that a release stored by name is bound, too.
func TestBind(t *testing.T) {
	s := New(noon, 2, wire.StoredClosures{Closures: []wire.StoredClosure{{Name: "key/a/1", LeftMS: -1, Author: "ann"}}})
	s.Bind(noon, "key/a/1", []string{"leaked"})
	s.Bind(noon, "key/a/1", []string{"new"})
	s.Bind(noon, "key/a/2", []string{"leaked"})
	if got := s.closedNames(noon); got != "key/a/2 secret/leaked" {
		t.Errorf("closed: %s", got)
	}
	before := s.Decided()
	s.Bind(noon, "key/a/2", []string{"leaked"})
	if s.Decided() != before {
		t.Error("binding again is a new decision")
	}
	s.Open(noon, "key/a/2", "ann", "")
	if got := s.closedNames(noon); got != "" {
		t.Errorf("enabled, and closed: %s", got)
	}
}

func TestRejectionFollowsRename(t *testing.T) {
	s := New(noon, 1, wire.StoredClosures{})
	s.Report(noon, report(wire.Generation{}, wire.Closure{Name: "key/a/1/f00", LeftMS: -1}), anything)
	s.Claim(at(5), "node", []string{"key/a/1/f00"})
	s.Rename(at(6), map[string]string{"key/a/1": "key/b/1"})
	if got := s.closedNames(at(6)); got != "key/b/1/f00" || !s.Closed(at(6))[got].TrialAt.Equal(at(15)) {
		t.Errorf("%+v", s.Closed(at(6)))
	}
}
