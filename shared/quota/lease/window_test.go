package lease

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// An answer that says that a period is used up may be about the one before, and must not
// close this one until its end.
func TestLeft(t *testing.T) {
	o := newOffice(t, 100)
	w := NewPeriodWindow(o.node)
	left := func(when string, asked, want int64) {
		t.Helper()
		if got := w.Left(o.now, asked); got < want-quota.Second/10 || got > want {
			t.Errorf("%s: %d, want %d", when, got, want)
		}
	}
	left("before anything was heard", o.now, 0)
	o.exchange(false)
	left("the first period, which may have begun long ago", o.now, 10*quota.Second)
	o.now = 12 * quota.Second
	o.exchange(false)
	left("asked before the boundary", 9*quota.Second, 0)
	left("asked just after it", o.now, 0)
	o.now += 2 * quota.Second
	left("asked in this period", o.now, 6*quota.Second)
	if NewBucketWindow(nil, nil).Left(0, 0) != 0 {
		t.Error("a bucket has a boundary")
	}
}
