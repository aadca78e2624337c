package ledger

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// A new leader has nothing to give until all members were heard; then it knows
// what is free.
func TestTakeover(t *testing.T) {
	old := New(0, thousand, Takeover{Epoch: 1, New: true})
	a, b := join(old, "a", 0, 300), join(old, "b", 0, 300)
	for now := 50 * ms; now < second; now += 50 * ms {
		a.say(old, now)
		b.say(old, now)
	}
	l := New(second, thousand, Takeover{Epoch: 2, Members: []Member{{"a", 1}, {"b", 1}}})
	l.mustBalance(t)
	for _, n := range []*node{a, b} {
		if l.free() != (quota.Holding{}) {
			t.Errorf("free %+v before %s was heard", l.free(), n.id)
		}
		n.say(l, second+ms)
		l.Confirm(second + ms)
		n.say(l, second+2*ms)
		l.mustBalance(t)
	}
	if l.Status(0).Unheard != 0 || l.free().Rate <= 0 || l.held.Rate < 500*quota.PerSecond {
		t.Errorf("free %+v, held %+v", l.free(), l.held)
	}
	if a.say(old, second+3*ms); old.Deposed() != 2 {
		t.Error("the old leader saw a node with the new one's term")
	}
	if _, ok := b.say(old, second+4*ms); ok {
		t.Error("a deposed leader answers")
	}
}

// The empty pool of a new leader makes nothing scarce by itself: nodes would return
// what they use until it fills.
func TestTakeoverIsNotScarce(t *testing.T) {
	old := New(0, thousand, Takeover{Epoch: 1, New: true})
	a, b := join(old, "a", 0, 300), join(old, "b", 0, 300)
	l := New(second, thousand, Takeover{Epoch: 2, Members: []Member{{"a", 1}, {"b", 1}}})
	now := second
	say := func(n *node) quota.Answer {
		now += 10 * ms
		l.Confirm(now)
		n.report.Urgent = true // is answered in any case
		answer, ok := n.say(l, now)
		if !ok {
			t.Fatal("no answer")
		}
		return answer
	}
	for range 4 {
		for _, n := range []*node{a, b} {
			n.report.Level = 100 * quota.Token
			if answer := say(n); answer.Scarce {
				t.Errorf("%s is to return tokens at %d ms", n.id, now/ms)
			}
		}
	}
	a.report.Level, a.report.Now, a.report.Refused = 0, 5000*quota.Token, 1000
	l.level = 0
	say(a)
	if answer := say(b); !answer.Scarce {
		t.Error("b keeps what a needs")
	}
}

// A refilling pool lends all that it has as stock. The node must keep those tokens for its next burst.
func TestLendingStockIsNotScarce(t *testing.T) {
	l := New(0, thousand, Takeover{Epoch: 1, New: true})
	a := join(l, "a", 0, 20)
	for now := 50 * ms; now < second; now += 50 * ms {
		a.say(l, now)
	}
	a.report.Level = 100 * quota.Token
	spent := a.report.Holding().Capacity - a.report.Level
	a.report.Returned = a.report.Returned.Plus(quota.Part{Holding: quota.Holding{Capacity: spent}})
	a.say(l, second)
	l.level = l.capacity/low + quota.Token
	answer, ok := a.say(l, second+ms)
	if !ok || l.level >= l.capacity/scarce {
		t.Fatalf("the pool has kept %d tokens; response %v", l.level/quota.Token, ok)
	}
	if answer.Scarce {
		t.Error("the only node is told to return its tokens")
	}
}

// Members that a new leader never hears keep everything until every lease that
// the old one may have promised is over.
func TestTakeoverOfTheSilent(t *testing.T) {
	l := New(0, thousand, Takeover{Epoch: 2, Members: []Member{{"a", 1}}, Hold: 60 * second})
	for now := int64(0); now <= 75*second; now += second {
		l.Confirm(now)
		l.Tick(now)
		if l.free() != (quota.Holding{}) {
			t.Fatalf("free %+v after %d s", l.free(), now/second)
		}
	}
	l.Confirm(76 * second)
	l.Tick(76 * second)
	if l.free().Rate != l.rate || l.free().Capacity != l.capacity {
		t.Errorf("free %+v", l.free())
	}
	l.mustBalance(t)
}

// A node that has confirmed the new leader's term may still go by the end that the old
// one promised, if that had answered a later report. It falls silent then; the limit
// is on_disconnect: closed by now.
func TestTakeoverKeepsTheLaterEnd(t *testing.T) {
	closed := thousand
	closed.OnDisconnect = quota.Closed
	a := &node{id: "a", incarnation: 1, target: quota.MaxRate, report: quota.Report{
		Term: 1 << 32, Received: quota.Sum{Rate: 300 * quota.PerSecond, Capacity: 90 * quota.Token}}}
	l := New(0, closed, Takeover{Epoch: 2, Members: []Member{{"a", 1}}, Hold: 60 * second})
	for range 2 {
		l.Confirm(ms)
		a.say(l, ms)
	}
	if l.Status(ms).Unheard != 0 {
		t.Fatal("a is not heard")
	}
	for now := second; now <= 75*second; now += second {
		l.Confirm(now)
		l.Tick(now)
		l.mustBalance(t)
		if l.free().Rate > l.rate-300*quota.PerSecond {
			t.Fatalf("free %+v after %d s", l.free(), now/second)
		}
	}
	l.Confirm(76 * second)
	l.Tick(76 * second)
	if l.free().Rate != l.rate {
		t.Errorf("free %+v after every end", l.free())
	}
}

// Where the list of members was lost, who comes late may hold something as well, and
// what he holds was not given away.
func TestTakeoverWithoutList(t *testing.T) {
	holds := func(id string) *node { // of an earlier leader
		return &node{id: id, incarnation: 1, target: quota.MaxRate, report: quota.Report{
			Term: 1 << 32, Received: quota.Sum{Rate: 300 * quota.PerSecond, Capacity: 90 * quota.Token}}}
	}
	a, b := holds("a"), holds("b")
	l := New(second, thousand, Takeover{Epoch: 2, Members: []Member{{"a", 1}}, Missing: Lead})
	hear := func(n *node, now int64) {
		l.Join(Member{n.id, 1})
		for range 2 {
			n.say(l, now)
			l.Confirm(now)
			l.Tick(now)
		}
		l.mustBalance(t)
	}
	hear(a, second+ms)
	if free := l.free(); free != (quota.Holding{}) {
		t.Errorf("free %+v while b may come", free)
	}
	hear(b, 10*second)
	if s := l.Status(0); s.Unheard != 0 || s.Unknown == (quota.Holding{}) || !l.members["b"].live {
		t.Errorf("b is heard: %+v", s)
	}
	l.Join(Member{"c", 1}) // never reports
	l.Confirm(17 * second)
	l.Tick(17 * second)
	if l.unknown == (quota.Holding{}) {
		t.Error("what c may hold is free")
	}
	l.Dead(17*second, Member{"c", 1})
	if l.unknown != (quota.Holding{}) {
		t.Errorf("%+v is kept for nobody", l.unknown)
	}
	hear(join(l, "d", 18*second, 100), 18*second) // one that comes now is new
	l.mustBalance(t)
}

// A limit that appears long after its leader began is taken over as of that beginning.
func TestTakeoverOfALimitThatIsPutBack(t *testing.T) {
	l := New(70*second, thousand, Takeover{Epoch: 2, Age: 70 * second, Members: []Member{{"a", 1}}, Hold: 60 * second})
	l.Confirm(70 * second)
	l.Tick(70 * second)
	if l.free() != (quota.Holding{}) {
		t.Errorf("free %+v before the lease of an earlier leader has ended", l.free())
	}
	l.Confirm(76 * second)
	l.Tick(76 * second)
	if l.free().Rate != l.rate || l.level != 0 {
		t.Errorf("free %+v, %d in the pool, want all and none", l.free(), l.level)
	}
	l.mustBalance(t)
}

// What an earlier leader may have promised of a higher limit is not free when the limit
// is raised again; what it cannot have promised is.
func TestTakeoverOfALimitThatWasHigher(t *testing.T) {
	low, high, higher := thousand, thousand, thousand
	low.Num, low.Burst = 100, 100
	higher.Num, higher.Burst = 1500, 3000
	l := New(0, low, Takeover{Epoch: 2, Members: []Member{{"a", 1}, {"b", 1}}, Highest: quota.Holding{Rate: high.Rate(), Capacity: high.Capacity()}})
	a := &node{id: "a", incarnation: 1, target: quota.MaxRate}
	a.report.Received = quota.Sum{Rate: 640 * quota.PerSecond, Capacity: 500 * quota.Token} // of the high one
	for range 2 {
		a.say(l, ms)
		l.Confirm(ms)
	}
	l.mustBalance(t)
	if held := l.members["a"].held.Rate; held != 640*quota.PerSecond {
		t.Fatalf("a holds %d", held)
	}
	l.Configure(2*ms, high)
	if free := l.free(); free != (quota.Holding{}) {
		t.Errorf("free %+v while b may hold the rest", free)
	}
	l.Configure(3*ms, higher)
	if free := l.free(); free != (quota.Holding{Rate: 500 * quota.PerSecond, Capacity: 1000 * quota.Token}) {
		t.Errorf("free %+v, want what is more than there ever was", free)
	}
	l.Configure(4*ms, low)
	l.Configure(5*ms, high)
	if free := l.free(); free != (quota.Holding{}) {
		t.Errorf("free %+v after it was low", free)
	}
	l.Dead(5*ms, Member{"b", 1})
	l.Confirm(5 * ms)
	l.Tick(5 * ms)
	if free := l.free(); free != (quota.Holding{Rate: 360 * quota.PerSecond, Capacity: 1500 * quota.Token}) {
		t.Errorf("free %+v when b is dead", free)
	}
	l.mustBalance(t)
}

// A node that obeys and reports on other limits only holds nothing of this one.
func TestNothing(t *testing.T) {
	l := New(0, thousand, Takeover{Epoch: 2, Members: []Member{{"a", 1}}})
	l.Nothing(Member{"a", 2}) // it has not joined
	if l.free() != (quota.Holding{}) {
		t.Errorf("free %+v", l.free())
	}
	l.Nothing(Member{"a", 1})
	l.Nothing(Member{"nobody", 1})
	if l.free().Rate != l.rate || l.unheard != 0 {
		t.Errorf("free %+v", l.free())
	}
	a := &node{id: "a", incarnation: 1, target: quota.MaxRate}
	a.report.Received = quota.Sum{Rate: 640 * quota.PerSecond} // it has something after all
	var answer quota.Answer
	for range 3 {
		answer, _ = a.say(l, ms)
		l.Confirm(ms)
	}
	if l.held.Rate != 0 || !answer.Drop {
		t.Errorf("held %+v, %+v", l.held, answer)
	}
	l.mustBalance(t)
}

// The first leader fills its pool when nobody has claimed anything.
func TestFirstLeader(t *testing.T) {
	l := New(0, thousand, Takeover{Epoch: 1, New: true, Missing: second})
	a := &node{id: "a", incarnation: 1, target: quota.MaxRate}
	l.Join(Member{"a", 1})
	for now := 10 * ms; now < second; now += 50 * ms {
		l.Confirm(now)
		a.say(l, now)
		l.Tick(now)
		if l.held != (quota.Holding{}) || l.level != 0 {
			t.Fatalf("after %d ms %+v is held, %d in the pool", now/ms, l.held, l.level)
		}
	}
	l.Confirm(second)
	l.Tick(second)
	if l.level != l.capacity {
		t.Errorf("%d in the pool", l.level)
	}
	l.mustBalance(t)
}

// Who is dead in a later incarnation than the one that joined is dead.
func TestDeathOfAnIncarnationThatNeverJoined(t *testing.T) {
	l := New(0, thousand, Takeover{Epoch: 1, New: true})
	join(l, "a", 0, 500)
	l.Confirm(ms)
	l.Dead(ms, Member{"a", 2})
	if l.held != (quota.Holding{}) {
		t.Errorf("held %+v", l.held)
	}
	l.mustBalance(t)
}

// Where a limit is lower than that of the earlier leader, what nodes are found to hold
// may be more than the whole: what was returned by then does not fit in the pool.
func TestTakeoverOfMoreThanThereIs(t *testing.T) {
	low := thousand
	low.Burst = 300
	l := New(0, low, Takeover{Epoch: 2, Members: []Member{{"a", 1}, {"b", 1}, {"c", 1}}, Highest: quota.Holding{Rate: thousand.Rate(), Capacity: thousand.Capacity()}})
	holds := func(id string, capacity uint64) *node {
		return &node{id: id, incarnation: 1, target: quota.MaxRate, report: quota.Report{
			Received: quota.Sum{Capacity: capacity * quota.Token, Tokens: capacity * quota.Token}, Level: 1000 * quota.Token}} // it wants no more
	}
	for i, n := range []*node{holds("a", 250), holds("b", 250), holds("c", 40)} {
		now := int64(i+1) * 10 * ms
		for range 2 {
			n.say(l, now)
			l.Confirm(now)
		}
		l.mustBalance(t)
		n.report.Returned = n.report.Returned.Plus(quota.Part{Holding: quota.Holding{Capacity: 200 * quota.Token}, Tokens: 200 * quota.Token})
		if i < 2 {
			n.say(l, now+ms)
		}
		l.mustBalance(t)
	}
}
