package closure

import (
	"slices"
	"testing"
	"time"

	"apiproxy.internal/shared/wire"
)

// trialTimes are the seconds at which a request of each second is let through and refused again.
func trialTimes(c *Closure, seconds int64) (at []int64) {
	for s := range seconds {
		if ok, _ := c.Claim(s * second); ok {
			at = append(at, s)
			c.Close(s*second, Forever, "spent")
		}
	}
	return at
}

func TestTrialSchedule(t *testing.T) {
	for stated, want := range map[time.Duration][]int64{
		0:              {5, 15, 35, 75, 155, 315, 615, 915},
		time.Minute:    {60, 70, 90},
		24 * time.Hour: {3600, 3610},
	} {
		c := NewSet(func() {}).Get("w")
		c.CloseStated(0, Forever, stated, "spent")
		if got := trialTimes(c, want[len(want)-1]+1); !slices.Equal(got, want) {
			t.Errorf("Retry-After %v: trials at %v, want %v", stated, got, want)
		}
	}
}

func TestCommandIsNeverTried(t *testing.T) {
	s := NewSet(func() {})
	s.Restore(0, []wire.Closure{{Name: "k", LeftMS: -1, Author: "ann"}})
	s.Get("k").Unclaim() // by a trial that began before the command
	s.Get("k").Reopen(second)
	if trialTimes(s.Get("k"), 7200) != nil {
		t.Error("a request has passed")
	}
}

func TestOnlyLaterSuccessReopens(t *testing.T) {
	s := NewSet(func() {})
	c := s.Get("w")
	c.Close(10, Forever, "spent")
	c.Reopen(9)
	if c.IsOpen() {
		t.Error("opened by a request from before the refusal")
	}
	c.Reopen(11)
	s.Follow()
	s.Answered(12, 0, []wire.Closure{decided(1, "w", -1)}) // a leader that has missed it
	if r := s.Report(13); !c.IsOpen() || len(r.New) != 1 || r.New[0].LeftMS != 0 {
		t.Errorf("open: %t, reported: %+v", c.IsOpen(), r)
	}
}
