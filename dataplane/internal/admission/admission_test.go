package admission

import (
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/admission/closure"
	"apiproxy.internal/dataplane/internal/metering"
	"apiproxy.internal/dataplane/internal/metering/price"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/lease"
	"apiproxy.internal/shared/quota/limit"
)

// thinProvider has a limit of 5 requests, and two windows whose units stay with the leader until
// it lends one.
func thinProvider(t *testing.T) (p *Provider, lend []func()) {
	doc, _, err := config.Parse([]byte(`plans: {p: {windows: {a: {limit: 9, per: 1s}, b: {limit: 9, per: 2s}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	plan, closures := doc.Plans["p"], closure.NewSet(func() {})
	key := NewKey("k", config.Auth{Type: config.AuthNone}, nil, closures)
	key.Assign("main", closures)
	a := &Account{Keys: []*Key{key}, Pause: closures.Get("main"), Prices: price.Compile(plan), Terms: price.NewTerms(plan)}
	for name := range plan.Windows {
		l := lease.New(1, make(chan struct{}, 1))
		grant := quota.Answer{Term: 1, Nonce: 1, Lease: quota.Second, Wait: quota.Second}
		for ; grant.Seq < 2; grant.Seq++ {
			l.Apply(1, grant)
		}
		grant.Granted = quota.Sum{Capacity: quota.Token, Tokens: quota.Token}
		lend = append(lend, func() { l.Apply(1, grant) })
		a.Windows = append(a.Windows, &Window{
			Most: config.Unit, Closure: closures.Get(name), Reassigned: new(atomic.Bool),
			Scope: outcome.Window, Part: lease.NewBucketWindow(l.Bucket(), l),
		})
	}
	bucket := limit.NewBucket(1, limit.Params{Num: 1, Den: 1, Burst: 5})
	return &Provider{Accounts: []*Account{a}, Limit: &Limit{Bucket: bucket, Quota: Quota{Part: lease.NewBucketWindow(bucket, nil)}}}, lend
}

// A request may lose its processor, or wait for a lock, just after it has read the clock again.
func TestRequestIsOvertakenTwice(t *testing.T) {
	const earlier, later = quota.Second / 10, quota.Second / 5
	l := lease.New(1, nil)
	grant := quota.Answer{Term: 1, Nonce: 1, Lease: quota.Second}
	l.Apply(1, grant)
	grant.Seq = 1
	grant.Granted = quota.Sum{Rate: 1000 * quota.PerSecond, Capacity: 3 * quota.Token}
	l.Apply(1, grant)
	limits := &Fairness{Global: &Limit{Quota: Quota{Part: lease.NewBucketWindow(l.Bucket(), l)}}}
	l.Bucket().Take(later)
	for i, want := range []Verdict{Granted, Granted, Refused} {
		next := int64(earlier)
		clock := func() int64 {
			now := next
			next = later
			return now
		}
		ticket := Ticket{Clock: clock}
		if got := ticket.Admit(earlier, limits, netip.Addr{}); got != want {
			t.Errorf("request %d: verdict %d, want %d", i+1, got, want)
		}
	}
}

// However often Reserve is repeated, it charges everything once, or nothing.
func TestPendingReservation(t *testing.T) {
	for _, row := range []struct {
		lent []int
		want Verdict
		left [3]int64 // of the limit and the windows
	}{
		{[]int{0, 1}, Granted, [3]int64{4, 0, 0}},
		{[]int{0}, Refused, [3]int64{5, 1, 0}},
		{[]int{1}, Refused, [3]int64{5, 0, 1}},
		{nil, Refused, [3]int64{5, 0, 0}},
	} {
		p, lend := thinProvider(t)
		ticket, r, q := Ticket{Clock: func() int64 { return 1 }}, new(Reservation), new(metering.Request)
		v := ticket.Reserve(1, r, p, q, false)
		if v != Pending {
			t.Fatalf("verdict %d before the leader has lent anything", v)
		}
		for _, i := range row.lent {
			lend[i]()
		}
		for waits := 0; v == Pending && waits < len(lend); waits++ {
			v = ticket.Reserve(1, r, p, q, false)
		}
		left := [3]int64{p.Limit.Peek(1).Remaining}
		for i, w := range p.Accounts[0].Windows {
			left[i+1] = w.Part.Status(1).Level / int64(config.Unit)
		}
		if v != row.want || left != row.left {
			t.Errorf("lent %v: verdict %d with %v left, want %d with %v", row.lent, v, left, row.want, row.left)
		}
	}
}

func TestExtendWaitsUntilItsDeadline(t *testing.T) {
	for deadline, want := range map[int64]time.Duration{0: time.Second, 1 + 3*quota.Second: 3 * time.Second} {
		p, lend := thinProvider(t)
		ticket := Ticket{Clock: func() int64 { return 1 }, KeepsPlace: true, round: 1, granted: 1}
		r := new(Reservation)
		r.Direct(Destination{Account: p.Accounts[0]}, new(metering.Request))
		if ticket.Extend(1, deadline, r) != Pending {
			t.Fatal("the request does not wait for the leader")
		}
		_, wait, _ := ticket.Wait()
		if wait != want {
			t.Errorf("with the deadline %d it waits for %v, want %v", deadline, wait, want)
		}
		v := Pending
		for _, grant := range lend {
			grant()
			v = ticket.Extend(1, deadline, r)
		}
		if v != Granted {
			t.Errorf("verdict %d after the leader has lent the units", v)
		}
	}
}
