package lease

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// thinLease is a lease that has a standby share at time 0, and the response that gave it.
func thinLease(window int64) (*Lease, quota.Answer) {
	const rate = 10 * quota.PerSecond
	l := New(0, make(chan struct{}, 1))
	a := quota.Answer{Term: 1 << 32, Lease: 60 * quota.Second}
	l.Apply(0, a)
	a.Seq, a.Stamp, a.Granted.Rate, a.TargetRate, a.Standby, a.Window = 1, 1, rate, rate, 4*quota.Token, window
	l.Apply(0, a)
	return l, a
}

func TestResponsesOfASlowLeader(t *testing.T) {
	const ms = quota.Second / 1000
	for name, c := range map[string]struct {
		window, roundTrip int64
		change            func(*quota.Answer)
		applies           bool
	}{
		"a bucket, in time":    {roundTrip: 600 * ms, applies: true},
		"a bucket, late":       {roundTrip: 800 * ms},
		"a window, in time":    {window: quota.Second, roundTrip: 300 * ms, applies: true},
		"a window, late":       {window: quota.Second, roundTrip: 600 * ms},
		"a lower rate, late":   {roundTrip: 800 * ms, change: func(a *quota.Answer) { a.TargetRate /= 2 }, applies: true},
		"a lower burst, late":  {roundTrip: 800 * ms, change: func(a *quota.Answer) { a.Standby /= 2 }, applies: true},
		"another window, late": {window: quota.Second, roundTrip: 800 * ms, change: func(a *quota.Answer) { a.Window *= 2 }, applies: true},
	} {
		l, a := thinLease(c.window)
		a.Seq, a.Stamp, a.Nonce = 2, 2, 30*quota.Second
		if c.change != nil {
			c.change(&a)
		}
		now := a.Nonce + c.roundTrip
		l.Apply(now, a)
		if s := l.Status(now); s.Pooled != c.applies || s.Left != a.Lease-c.roundTrip {
			t.Errorf("%s: %+v, want a renewed lease with Pooled %v", name, s, c.applies)
		}
	}
}

func TestStandbyShareOutlastsRepeatedStalls(t *testing.T) {
	l, a := thinLease(0)
	for _, step := range []struct {
		tenths int64
		pooled bool
	}{{15, true}, {30, false}, {32, false}, {47, false}, {52, false}, {57, true}, {62, true}, {67, true}, {72, true}, {90, true}} {
		a.Seq, a.Stamp, a.Nonce = a.Seq+1, a.Stamp+1, step.tenths*quota.Second/10
		l.Apply(a.Nonce, a)
		if got := l.Status(a.Nonce).Pooled; got != step.pooled {
			t.Errorf("after %d tenths of a second: Pooled is %v", step.tenths, got)
		}
	}
}
