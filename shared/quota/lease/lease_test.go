package lease

import (
	"encoding/json"
	"math"
	"testing"

	"apiproxy.internal/shared/quota"
)

const (
	ms     = int64(1e6)
	second = int64(1e9)
)

// leader is the least that gives: everything at once.
type leader struct {
	answer quota.Answer
}

func newLeader() *leader {
	return &leader{quota.Answer{Term: 1, Lease: 600 * second, Reserve: quota.MaxCapacity, TargetRate: quota.MaxRate}}
}

func (f *leader) give(r quota.Report, rate, capacity, tokens int64) quota.Answer {
	a := &f.answer
	a.Seq++
	a.Nonce = r.Nonce
	a.Granted = a.Granted.Plus(quota.Part{Holding: quota.Holding{Rate: rate, Capacity: capacity}, Tokens: tokens})
	return *a
}

// joined is a lease that has met the leader's term at time 0.
func joined(t *testing.T) (*Lease, *leader) {
	t.Helper()
	l, f := New(0, make(chan struct{}, 1)), newLeader()
	first := f.give(l.Report(0, false), 0, 0, 0)
	if !l.Apply(0, first) {
		t.Fatal("a new term is to be confirmed by a report at once")
	}
	return l, f
}

func (l *Lease) admits(now int64) (n int) {
	for l.bucket.Take(now).OK {
		n++
	}
	return n
}

func TestLeaseFromNothing(t *testing.T) {
	l := New(0, nil)
	if n := l.admits(0); n != 0 {
		t.Errorf("admitted %d without a lease", n)
	}
	if s := l.Status(0); s.Mode != None {
		t.Errorf("%+v", s)
	}
	l, f := joined(t)
	l.Apply(ms, f.give(l.Report(ms, false), 10*quota.PerSecond, 5*quota.Token, 3*quota.Token))
	if n := l.admits(ms); n != 3 {
		t.Errorf("admitted %d of 3", n)
	}
	if n := l.admits(201 * ms); n != 2 {
		t.Errorf("earned %d in 0.2 s at 10 a second", n)
	}
	if s := l.Status(201 * ms); s.Mode != Leased {
		t.Errorf("%+v", s)
	}
}

// Answers that come twice, out of order, for another incarnation, of a deposed leader, or that make no sense, hand nothing over.
func TestLeaseTakesEachAnswerOnce(t *testing.T) {
	l, f := joined(t)
	const now = 10 * second
	r := l.Report(now, false)
	one := f.give(r, 0, quota.Token, quota.Token)
	two := f.give(r, 0, quota.Token, quota.Token)
	for _, a := range []quota.Answer{two, one, two} {
		l.Apply(now, a)
	}
	if n := l.admits(now); n != 2 {
		t.Errorf("admitted %d of 2", n)
	}
	for name, change := range map[string]func(*quota.Answer){
		"from the future":         func(a *quota.Answer) { a.Nonce = now + 1 },
		"another incarnation's":   func(a *quota.Answer) { a.Nonce = -1 },
		"a deposed leader's":      func(a *quota.Answer) { a.Term = 0 },
		"too much":                func(a *quota.Answer) { a.Granted.Capacity += quota.MaxCapacity },
		"negative":                func(a *quota.Answer) { a.Granted.Rate-- },
		"tokens without capacity": func(a *quota.Answer) { a.Granted.Tokens += 5 },
	} {
		a := two
		a.Seq += 10
		a.Granted = a.Granted.Plus(quota.Part{Holding: quota.Holding{Capacity: quota.Token}, Tokens: quota.Token})
		change(&a)
		l.Apply(now, a)
		if n := l.admits(now); n != 0 {
			t.Errorf("an answer that is %s admitted %d", name, n)
		}
	}
}

// What a leader has handed over for longer than 2 s, it may count as lost and give
// to others: by then its tokens have ended, also if the answer comes only now.
func TestTokensOfLateAnswersHaveEnded(t *testing.T) {
	for late, want := range map[int64]int{quota.Fresh - 1: 5, quota.Fresh: 0, 3 * second: 0} {
		l, f := joined(t)
		const sent = 10 * second
		a := f.give(l.Report(sent, false), 0, 5*quota.Token, 5*quota.Token)
		l.Apply(sent+late, a)
		if n := l.admits(sent + late); n != want {
			t.Errorf("admitted %d of an answer that came after %d ns, want %d", n, late, want)
		}
	}
}

// A new leader's first answer hands nothing over, and the old leader's do not
// either from then on.
func TestLeaseIsFenced(t *testing.T) {
	l, old := joined(t)
	r := l.Report(ms, false)
	successor := quota.Answer{Term: 1 << 32, Seq: 7, Nonce: r.Nonce, Lease: second, Granted: quota.Sum{Capacity: 9e6, Tokens: 9e6}}
	if !l.Apply(ms, successor) {
		t.Error("a new term is to be confirmed at once")
	}
	l.Apply(ms, old.give(r, 0, quota.Token, quota.Token))
	if n := l.admits(ms); n != 0 {
		t.Errorf("admitted %d", n)
	}
	if r := l.Report(2*ms, false); r.Term != 1<<32 || r.Received != (quota.Sum{}) {
		t.Errorf("%+v", r)
	}
}

// Without an answer: tokens for bursts end after 2 s, the rate goes on for hold.
func TestLeaseInSilence(t *testing.T) {
	for name, tt := range map[string]struct {
		lease     int64
		after1s   Mode
		after3s   Mode
		afterHour Mode
		admits    [3]int
	}{
		"share":  {10 * second, Leased, Holding, Closed, [3]int{100, 30, 0}},
		"closed": {quota.Fresh, Leased, Closed, Closed, [3]int{100, 0, 0}},
		"open":   {quota.Forever, Leased, Holding, Holding, [3]int{100, 30, 30}},
	} {
		l, f := joined(t)
		f.answer.Lease = tt.lease
		l.Apply(0, f.give(l.Report(0, false), 100*quota.PerSecond, 100*quota.Token, 100*quota.Token))
		for i, moment := range []int64{second, 3 * second, 3600 * second} {
			l.Report(moment, false) // a tick; nobody hears it
			want := []Mode{tt.after1s, tt.after3s, tt.afterHour}[i]
			s := l.Status(moment)
			if s.Mode != want || s.Open != (want == Holding && name == "open") {
				t.Errorf("%s, %d s: %+v", name, moment/second, s)
			}
			if n := l.admits(moment); n != tt.admits[i] {
				t.Errorf("%s, %d s: admitted %d, want %d", name, moment/second, n, tt.admits[i])
			}
		}
	}
}

// The bucket ends by itself, even if no tick comes any more: the process was
// stopped, or the machine slept.
func TestLeaseEndsWithoutTicks(t *testing.T) {
	l, f := joined(t)
	l.Apply(0, f.give(l.Report(0, false), 100*quota.PerSecond, 100*quota.Token, 100*quota.Token))
	if n := l.admits(quota.Fresh); n != 0 {
		t.Errorf("a node that was stopped for 2 s admitted %d", n)
	}
	if a := l.Queue(quota.Fresh, quota.Token, l.bucket.Take(quota.Fresh), Turn{Arrived: quota.Fresh}); a == nil || !served(a) {
		t.Error("a request is refused although the node may keep a part: no tick has told the bucket")
	}
	if n := l.admits(quota.Fresh); n != 29 {
		t.Errorf("then %d are admitted, as after a tick 29", n)
	}
	if a := l.Queue(600*second, quota.Token, l.bucket.Take(600*second), Turn{Arrived: 600 * second}); a == nil || served(a) {
		t.Error("after a pause, a request has to wait for a new lease")
	}
	if end := 600*second + renewalWait; l.Queue(end, quota.Token, l.bucket.Take(end), Turn{Arrived: end}) != nil {
		t.Error("a lease that has ended is no use to wait for")
	}
}

// What the leader asks for goes back, out of the bucket first, and is told in
// every report from then on.
func TestLeaseHandsBack(t *testing.T) {
	l, f := joined(t)
	a := f.give(l.Report(0, false), 100*quota.PerSecond, 50*quota.Token, 50*quota.Token)
	a.TargetRate, a.Reserve, a.Cap = 40*quota.PerSecond, 10*quota.Token, 20*quota.Token
	l.Apply(0, a)
	want := quota.Sum{Rate: 60 * quota.PerSecond, Capacity: 30 * quota.Token, Tokens: 30 * quota.Token}
	for range 2 {
		if r := l.Report(0, false); r.Returned != want || r.Level != 20*quota.Token || r.Holding() != (quota.Holding{Rate: 40 * quota.PerSecond, Capacity: 20 * quota.Token}) {
			t.Errorf("%+v", r)
		}
	}
	if n := l.admits(0); n != 20 {
		t.Errorf("admitted %d of 20", n)
	}
	r := l.Return(ms)
	if !r.Last || r.Holding() != (quota.Holding{}) || r.Level != 0 {
		t.Errorf("%+v", r)
	}
	if l.Apply(2*ms, f.give(r, 0, quota.Token, quota.Token)); l.admits(second) != 0 {
		t.Error("a node that has left takes tokens in")
	}
}

// An idle node that returns what is scarce keeps capacity for its rate. It returned all of it, and refused everything when the leader then fell silent.
func TestIdleLeaseKeepsRoomForItsRate(t *testing.T) {
	for _, row := range []struct {
		name                   string
		hand, keep             int64
		wantCapacity, wantRate int64
	}{
		{"it keeps a share", 100 * quota.PerSecond, 30 * quota.Token, 30 * quota.Token, 100 * quota.PerSecond},
		{"it keeps none", 0, 0, 0, 0},
	} {
		l, f := joined(t)
		a := f.give(l.Report(ms, false), 200*quota.PerSecond, 500*quota.Token, 500*quota.Token)
		a.TargetRate, a.Reserve, a.Scarce = row.hand, row.keep, true
		l.Apply(ms, a)
		again := f.give(l.Report(1950*ms, false), 0, 0, 0)
		again.TargetRate, again.Reserve, again.Scarce = a.TargetRate, a.Reserve, a.Scarce
		l.Apply(1951*ms, again)
		l.Report(2*second, false)
		if s := l.Status(2 * second); s.Held.Capacity != row.wantCapacity || s.Held.Rate != row.wantRate || s.Level != row.wantCapacity {
			t.Errorf("%s: %+v, want capacity for %d micro-tokens", row.name, s, row.wantCapacity)
		}
		l.Report(3900*ms, false)
		if n := int64(l.admits(4 * second)); n != row.wantCapacity/quota.Token {
			t.Errorf("%s: admits %d in silence, want %d", row.name, n, row.wantCapacity/quota.Token)
		}
	}
}

// Where the pool is empty a node returns what it does not need at once, and with
// it capacity, which the next answer brings again. One that hears nobody returns
// nothing: little by little its share had capacity for one token only.
func TestSmallShareKeepsItsRoom(t *testing.T) {
	l, f := joined(t)
	tick := func(now int64) quota.Report {
		if now%(900*ms) == 0 {
			l.bucket.Take(now)
		}
		return l.Report(now, false)
	}
	rate, capacity := int64(2*quota.PerSecond), int64(20*quota.Token)
	for now := 50 * ms; now < 1500*ms; now += 50 * ms {
		r := tick(now)
		a := f.give(r, rate, capacity, min(capacity, rate/1000))
		a.TargetRate, a.Reserve, a.Scarce = 2*quota.PerSecond, few, true
		l.Apply(now, a)
		rate, capacity = 0, max(few-r.Holding().Capacity, 0)
	}
	for now := 1500 * ms; now < 60*second; now += 50 * ms { // nobody hears it
		tick(now)
	}
	if s := l.Status(60 * second); s.Mode != Holding || s.Held.Capacity < few/2 {
		t.Errorf("after a minute alone: %+v, want capacity for %d micro-tokens", s, few/2)
	}
}

// A node that was started again goes on at its rate, without a token.
func TestLeaseRestored(t *testing.T) {
	l, f := joined(t)
	l.Apply(0, f.give(l.Report(0, false), 10*quota.PerSecond, 50*quota.Token, 50*quota.Token))
	text, err := json.Marshal(l.Save())
	if err != nil {
		t.Fatal(err)
	}
	var saved quota.Saved
	if err := json.Unmarshal(text, &saved); err != nil {
		t.Fatal(err)
	}
	next := New(3*second, nil)
	next.Restore(3*second, saved)
	if n := next.admits(3 * second); n != 0 {
		t.Errorf("admitted %d at once", n)
	}
	if n := next.admits(3*second + 99*ms); n != 0 {
		t.Errorf("admitted %d after 99 ms", n)
	}
	if n := next.admits(30 * second); n != quota.ThinBurst {
		t.Errorf("admitted %d, want as many as without the restart", n)
	}
	if s := next.Status(4 * second); s.Mode != Holding {
		t.Errorf("%+v", s)
	}
	if n := next.admits(601 * second); n != 0 {
		t.Errorf("admitted %d after the end", n)
	}
	late := New(700*second, nil)
	late.Restore(700*second, saved)
	if s := late.Status(700 * second); s.Mode != None {
		t.Errorf("%+v", s)
	}
}

// A restored lease shows, and saves again, all the capacity that its bucket has. That can exceed what
// goes with the saved rate, which is reduced, or with the usual cost, which is not saved.
func TestRestoredCapacity(t *testing.T) {
	saved := quota.Saved{Holding: quota.Holding{Rate: 10 * quota.PerSecond, Capacity: 60 * quota.Token}, Until: 600 * second}
	l := New(second, nil)
	l.Restore(second, saved)
	if s := l.Status(30 * second); s.Held != saved.Holding || s.Level != saved.Capacity || l.Save() != saved {
		t.Errorf("shows %+v and saves %+v", s, l.Save())
	}
	if n := l.admits(30 * second); n != 60 {
		t.Errorf("admitted %d", n)
	}
}

// A lease of the process before ends when others have it, and all of it is told as
// handed back.
func TestRevoke(t *testing.T) {
	l := New(second, nil)
	l.Restore(second, quota.Saved{Holding: quota.Holding{Rate: 100 * quota.PerSecond, Capacity: quota.Token}, Until: 600 * second})
	if n := l.admits(2 * second); n != 1 {
		t.Fatalf("admitted %d before", n)
	}
	l.Revoke(2 * second)
	if n := l.admits(3 * second); n != 0 || l.Status(3*second).Mode != Closed {
		t.Errorf("admitted %d, %+v", n, l.Status(3*second))
	}
	if r := l.Report(3*second, false); r.Holding() != (quota.Holding{}) {
		t.Errorf("holds %+v", r.Holding())
	}
	if s := l.Save(); s.Rate != 0 || s.Until > 2*second {
		t.Errorf("keeps %+v for the next process", s)
	}
}

func TestLess(t *testing.T) {
	b := quota.Saved{Holding: quota.Holding{Rate: 5, Capacity: 5}, Until: 5}
	if Less(b, b) || !Less(quota.Saved{Holding: quota.Holding{Rate: 4, Capacity: 5}, Until: 5}, b) {
		t.Error("wrong")
	}
}

// Running low asks for a report at once, but not for a storm of them.
func TestUrgent(t *testing.T) {
	l, f := joined(t)
	l.Apply(0, f.give(l.Report(0, false), 0, 10*quota.Token, 10*quota.Token))
	if l.UrgentAt(quota.Tick) <= 0 {
		t.Error("urgent with 10 tokens")
	}
	l.admits(0)
	if l.UrgentAt(quota.Tick) > ms {
		t.Error("not urgent with none")
	}
	r := l.Report(ms, true)
	l.bucket.Take(ms)
	if !r.Urgent || l.UrgentAt(quota.Tick) <= 2*ms {
		t.Error("the answer is under way")
	}
	if l.UrgentAt(quota.Tick) > ms+retryGap {
		t.Error("it must be lost by now")
	}
	a := f.give(r, 0, 0, 0)
	a.Scarce = true
	l.Apply(3*ms, a)
	l.Report(7*ms, false) // a heartbeat
	l.bucket.Take(8 * ms)
	if at := l.UrgentAt(20 * ms); at != 27*ms {
		t.Errorf("a scarce pool is asked again at %d ms", at/ms)
	}
}

// Whatever arrives, in whatever order: no panic, and the account is right: what
// came in less what went back is what the node holds, and it admits no more than
// the tokens that it was handed and the rates that it was given earn.
func FuzzLease(f *testing.F) {
	f.Add([]byte("answers and reports, ticks and silence: 0123456789 0123456789 0123456789"))
	f.Add([]byte{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 200, 201, 202, 203, 204, 205, 255, 254, 253})
	f.Fuzz(func(t *testing.T, data []byte) {
		l, from := joined(t)
		var now, rates, tokens, admitted int64
		for ; len(data) >= 4; data = data[4:] {
			now += int64(data[1]) * int64(data[1]) * ms / 4
			x, y := int64(data[2]), int64(data[3])
			switch data[0] % 8 {
			case 0:
				r := l.Report(now, x%2 == 0)
				if h := r.Holding(); h != l.held || !h.Possible() || r.Level > h.Capacity {
					t.Fatalf("holds %+v, reports %+v with level %d", l.held, h, r.Level)
				}
			case 1, 2:
				a := from.give(quota.Report{Nonce: now - x*10*ms}, y*quota.PerSecond, x*quota.Token, min(x, y)*quota.Token)
				a.TargetRate, a.Reserve, a.Scarce = y*x*quota.PerSecond, x*y*1000, x%3 == 0
				rates += y
				tokens += min(x, y)
				l.Apply(now, a)
			case 3: // nonsense
				a := from.answer
				a.Seq += uint64(x)
				a.Term += uint64(y % 2 * (x - 100))
				a.Nonce = now
				a.Granted.Rate -= uint64(x)
				a.Lease, a.TargetRate, a.Reserve, a.Cap = x-100, math.MinInt64+x, math.MaxInt64-y, -x
				l.Apply(now, a)
			case 4:
				s := l.Status(now)
				if !s.Held.Possible() || s.Level > s.Held.Capacity {
					t.Fatalf("%+v", s)
				}
			case 5:
				l.Save()
				l.Restore(now, quota.Saved{Holding: quota.Holding{Rate: x, Capacity: y}, Until: now + x})
			default:
				if l.bucket.Take(now - x*ms).OK {
					admitted++
				}
			}
		}
		if most := tokens + rates*(now/second+1); admitted > most {
			t.Fatalf("admitted %d of %d", admitted, most)
		}
	})
}

// A node that returns its tokens for others keeps a capacity that fits its rate.
func TestScarcityLeavesCapacity(t *testing.T) {
	for rate, want := range map[int64]int{100: 3, 100_000: 500} {
		l, f := joined(t)
		f.answer.Scarce = true
		l.Apply(ms, f.give(l.Report(ms, false), rate*quota.PerSecond, 1000*quota.Token, 1000*quota.Token))
		l.bucket.Take(2 * ms)
		l.Report(50*ms, false)
		if n := l.admits(second); n != want {
			t.Errorf("at %d/s: %d requests at once, want %d", rate, n, want)
		}
	}
}

// few is the most room that goes with a small rate.
const few = quota.ThinBurst * quota.Token
