package closure

import (
	"testing"
	"time"

	"apiproxy.internal/shared/wire"
)

const second = int64(time.Second)

func decided(gen uint64, name string, leftMS int64) wire.Closure {
	return wire.Closure{Name: name, Generation: wire.Generation{Epoch: 1, Gen: gen}, LeftMS: leftMS}
}

func TestClose(t *testing.T) {
	told := 0
	s := NewSet(func() { told++ })
	c := s.Get("window/a/day")
	for _, row := range []struct {
		now, until int64 // closed then, until then
		left       int64
		told       int
	}{
		{0, 0, 0, 0},
		{10 * second, 5 * second, 0, 0}, // in the past
		{10 * second, 15 * second, 5 * second, 1},
		{11 * second, 12 * second, 4 * second, 1},       // shorter
		{11 * second, 15*second + slack, 4 * second, 1}, // hardly longer
		{11 * second, 16 * second, 5 * second, 2},       // longer
		{16 * second, 16*second + 1, 1, 3},              // anew
		{17 * second, Forever, Forever, 4},              // for ever
		{18 * second, 20 * second, Forever, 4},
	} {
		c.Close(row.now, row.until, "spent")
		if c.Left(row.now) != row.left || told != row.told {
			t.Errorf("at %d until %d: %d left, told %d times; want %d, %d", row.now, row.until, c.Left(row.now), told, row.left, row.told)
		}
	}
	if s.Get("window/a/day") != c {
		t.Error("a name has two closures")
	}
}

// What is closed is reported until the leader has answered a report that says so.
func TestReport(t *testing.T) {
	s := NewSet(func() {})
	s.Get("a").Close(1, 10*second, "spent")
	if r := s.Report(5); len(r.New) != 1 || r.New[0] != (wire.Closure{Name: "a", LeftMS: 10_000, Reason: "spent", TrialMS: 5000}) {
		t.Errorf("reports %+v", r)
	}
	s.Get("b").Close(4, Forever, "bad_key") // by a request that read the clock before the report
	s.Answered(6, 5, nil)
	if r := s.Report(7); len(r.New) != 1 || r.New[0].Name != "b" || r.New[0].LeftMS >= 0 {
		t.Errorf("after an answer %+v", r)
	}
	s.Answered(8, 6, nil)
	if r := s.Report(9); len(r.New) != 1 {
		t.Errorf("after the answer to an earlier report %+v", r)
	}
	s.Answered(10, 9, nil)
	if r := s.Report(11); len(r.New) != 0 {
		t.Errorf("after the answer %+v", r)
	}
	s.Follow()
	if r := s.Report(12); len(r.New) != 2 {
		t.Errorf("to another leader %+v", r)
	}
	if r := s.Report(11 * second); len(r.New) != 1 {
		t.Errorf("after the end of one %+v", r)
	}
}

func TestDecisions(t *testing.T) {
	s := NewSet(func() {})
	a := s.Get("a")
	left := func(when string, want int64) {
		t.Helper()
		if got := a.Left(0); got != want {
			t.Errorf("%s: %d left, want %d", when, got, want)
		}
	}
	s.Answered(0, 0, []wire.Closure{decided(3, "a", 5000), decided(2, "b", 1000)})
	left("closed", 5*second)
	if s.Get("b").Left(0) != second || s.Report(0).Gen != 3 {
		t.Error("of two decisions in one answer one is lost")
	}
	s.Answered(0, 0, []wire.Closure{decided(3, "a", 9000)})
	left("told twice", 5*second)
	s.Answered(0, 0, []wire.Closure{decided(4, "a", 1000)})
	left("shorter", 5*second)
	s.Answered(0, 0, []wire.Closure{decided(5, "a", 0)})
	left("opened", 0)
	s.Answered(0, 0, []wire.Closure{decided(4, "a", 1000)})
	left("late", 0)
	s.Answered(0, 0, []wire.Closure{{Name: "a", Generation: wire.Generation{Epoch: 2, Gen: 1}, LeftMS: -1}})
	left("by another leader", Forever)
}

func TestRestore(t *testing.T) {
	s := NewSet(func() {})
	s.Get("a").Close(0, 10*second, "spent")
	s.Get("b").Close(0, second, "slow_down")
	s.Get("c").Close(0, Forever, "bad_key")
	saved := s.All(2 * second)
	other := NewSet(func() { t.Error("what is restored is no news") })
	other.Restore(100*second, saved)
	if other.Get("a").Left(100*second) != 8*second || other.Get("b").Left(100*second) != 0 || other.Get("c").Left(0) != Forever {
		t.Errorf("restored %+v", other.All(100*second))
	}
	other.Open()
	if all := other.All(100 * second); len(all) != 0 {
		t.Errorf("after Open %+v", all)
	}
}
