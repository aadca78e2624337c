package closures

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/wire"
)

var noon = time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)

func at(s int) time.Time { return noon.Add(time.Duration(s) * time.Second) }

// news is what a node is told, as text.
func (s *Closures) news(now time.Time, heard wire.Generation) string {
	var all []string
	for _, c := range s.Since(now, heard) {
		all = append(all, fmt.Sprintf("%s=%d", c.Name, c.LeftMS))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func anything(string) bool { return true }

func report(heard wire.Generation, all ...wire.Closure) *wire.ClosureReport {
	return &wire.ClosureReport{Generation: heard, New: all}
}

// What one node reports the others hear, once, and for as long as it lasts.
func TestReports(t *testing.T) {
	s := New(noon, 3, wire.StoredClosures{})
	none := wire.Generation{}
	for _, row := range []struct {
		name           string
		now            int
		left           int64
		changed, lasts bool
		news           string
	}{
		{"new", 0, 5000, true, false, "w=5000"},
		{"the same by another node", 1, 4000, false, false, "w=4000"},
		{"hardly longer", 1, 4050, false, false, "w=4000"},
		{"longer", 1, 9000, true, false, "w=9000"},
		{"over", 10, 0, false, false, ""},
		{"anew, for long", 11, 3_600_000, true, true, "w=3600000"},
		{"for ever", 12, -1, true, true, "w=-1"},
		{"shorter", 13, 5000, false, false, "w=-1"},
	} {
		changed, lasts := s.Report(at(row.now), report(none, wire.Closure{Name: "w", LeftMS: row.left}), anything)
		if news := s.news(at(row.now), none); changed != row.changed || (len(lasts) > 0) != row.lasts || news != row.news {
			t.Errorf("%s: changed %t, lasts %v, %q; want %+v", row.name, changed, lasts, news, row)
		}
	}
	if news := s.news(at(14), s.Decided()); news != "" {
		t.Errorf("a node that has heard it all is told %q", news)
	}
	if changed, _ := s.Report(noon, report(none, wire.Closure{Name: "x", LeftMS: -1}), func(string) bool { return false }); changed {
		t.Error("a name that nobody knows was closed")
	}
}

// An operator opens a key, with all that answers have closed of it, for nodes that were away
// too: what they report meanwhile closes nothing.
func TestOpen(t *testing.T) {
	s := New(noon, 3, wire.StoredClosures{})
	rejected := wire.Closure{Name: "key/a/1/f00", LeftMS: -1}
	s.Report(noon, report(wire.Generation{}, rejected), anything)
	before := s.Decided()
	s.Close(noon, "key/a/1", time.Time{}, "ann", "leaked")
	s.Close(noon, "key/a/10", at(60), "ann", "")
	s.Commit(s.Decided())
	if closed := s.Closed(noon); len(closed) != 3 || closed["key/a/1"].Author != "ann" || !closed["key/a/10"].Until.Equal(at(60)) {
		t.Errorf("%+v", closed)
	}
	s.Open(at(1), "key/a/1", "bob", "")
	s.Commit(s.Decided())
	if news := s.news(at(1), before); news != "key/a/1/f00=0 key/a/10=59000 key/a/1=0" {
		t.Errorf("told %q", news)
	}
	if changed, _ := s.Report(at(2), report(before, rejected), anything); changed {
		t.Error("a node that has not heard of the opening has closed it again")
	}
	if changed, _ := s.Report(at(3), report(s.Decided(), rejected), anything); !changed {
		t.Error("a key that was refused again stays open")
	}
}

// A later leader goes on with what lasts, and numbers its decisions above.
func TestStored(t *testing.T) {
	s := New(noon, 3, wire.StoredClosures{})
	s.Report(noon, report(wire.Generation{}, wire.Closure{Name: "short", LeftMS: 5000}, wire.Closure{Name: "long", LeftMS: 100_000}), anything)
	s.Close(noon, "account/a", at(5), "ann", "")
	s.Close(noon, "account/b", time.Time{}, "ann", "")
	s.Open(noon, "account/b", "ann", "")
	last := s.Decided()
	next := New(at(1), 4, s.Stored(at(1)))
	if news := next.news(at(1), wire.Generation{}); news != "account/a=4000 account/b=0 long=99000" {
		t.Errorf("the next leader tells %q", news)
	}
	if news := next.news(at(1), last); news != "account/a=4000 account/b=0 long=99000" {
		t.Errorf("a node that may know more than the store is told %q", news)
	}
	last = next.Decided()
	next.Close(at(2), "account/c", time.Time{}, "ann", "")
	next.Commit(next.Decided())
	if news := next.news(at(2), last); news != "account/c=-1" || next.Decided().Epoch != 4 {
		t.Errorf("%q after %+v", news, next.Decided())
	}
}

func TestBounds(t *testing.T) {
	s := New(noon, 1, wire.StoredClosures{})
	for i := range mostOpened + 100 {
		s.Open(noon, fmt.Sprint("opened", i), "", "")
	}
	s.Commit(s.Decided())
	var many []wire.Closure
	for i := range mostClosed {
		many = append(many, wire.Closure{Name: fmt.Sprint("closed", i), LeftMS: -1, Reason: strings.Repeat("x", 1000)})
	}
	s.Report(noon, report(wire.Generation{}, many...), anything)
	if len(s.all) != mostClosed || s.all["opened0"].opened || !s.all[fmt.Sprint("opened", mostOpened+99)].opened {
		t.Errorf("%d are remembered", len(s.all))
	}
}
