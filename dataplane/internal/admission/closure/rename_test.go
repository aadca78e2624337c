package closure

import (
	"testing"

	"apiproxy.internal/shared/wire"
)

func TestPauseHoldsThroughARename(t *testing.T) {
	const before, after = "account/p/a", "account/p/b"
	for _, configurationFirst := range []bool{true, false} {
		s, gen := NewSet(func() {}), wire.Generation{Epoch: 1}
		hear := func(revision uint64, decided ...wire.Closure) {
			for i := range decided {
				gen.Gen++
				decided[i].Generation, decided[i].Author = gen, "kim"
			}
			s.Answered(1, 1, decided)
			s.LeaderRuns(revision)
		}
		want := func(name string, left int64) {
			t.Helper()
			if got := s.Get(name).PauseLeft(1); got != left {
				t.Errorf("configuration first: %v: %s is paused for %d, want %d", configurationFirst, name, got, left)
			}
		}
		move := []wire.Closure{{Name: after, LeftMS: -1}, {Name: before, Reason: wire.ReasonRenamed}}
		s.Configure(1, map[string][]string{before: nil})
		hear(1, wire.Closure{Name: before, LeftMS: -1})
		if configurationFirst {
			s.Configure(2, map[string][]string{after: {before}})
			hear(1)
			want(after, Forever)
			hear(2, move...)
		} else {
			hear(2, move...)
			want(before, Forever)
			s.Configure(2, map[string][]string{after: {before}})
		}
		want(after, Forever)
		hear(2, wire.Closure{Name: after})
		want(after, 0)

		s.Configure(3, map[string][]string{before: {after}})
		want(before, 0)
	}
}
