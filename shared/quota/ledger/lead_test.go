package ledger

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// A leader that was not confirmed for Lead may have a successor: it is silent.
func TestOnlyALeaderAnswers(t *testing.T) {
	for now, want := range map[int64]bool{Lead - 1: true, Lead: false, Lead + second: false} {
		l := New(0, thousand, Takeover{Epoch: 1, New: true})
		n := join(l, "a", 0, 100)
		n.report.Urgent = true // always answered
		if _, ok := n.say(l, now); ok != want {
			t.Errorf("%d ms after the last confirmation: answered %v, want %v", now/ms, ok, want)
		}
	}
}

// A late proof of an earlier incarnation's death takes nothing from the one that
// lives.
func TestProofNamesAnIncarnation(t *testing.T) {
	l := New(0, thousand, Takeover{Epoch: 1, New: true})
	l.Join(Member{"a", 1})
	l.Join(Member{"a", 2})
	n := &node{id: "a", incarnation: 2}
	n.report.Demand, n.report.Now = 5000*quota.Token, 5000*quota.Token
	for range 3 {
		l.Confirm(0)
		n.say(l, 0)
	}
	held := l.held
	l.Dead(second, Member{"a", 1})
	l.Confirm(2 * second)
	l.Tick(2 * second)
	if held.Rate == 0 || l.held != held {
		t.Errorf("held %+v, want %+v", l.held, held)
	}
}

// What is new in a limit that is raised is given away only by a leader that was confirmed
// since: one that was deposed, and does not know it, reads the new limit too.
func TestRaisedAfterTheLeadIsLost(t *testing.T) {
	p := quota.Params{Num: 10, Den: 1, Burst: 100}
	l := New(0, p, Takeover{Epoch: 1, New: true})
	n := join(l, "a", 0, 20)
	l.Confirm(second)
	n.say(l, second)
	p.Num, p.Burst = 100, 1000
	l.Configure(2*second, p)
	if !l.Opening() {
		t.Error("nobody is asked to confirm the lead")
	}
	if a, ok := n.say(l, 2*second); ok {
		t.Errorf("answered %+v", a)
	}
	l.Confirm(2 * second)
	n.report.Urgent = true
	if _, ok := n.say(l, 2*second); !ok || n.report.Holding().Rate <= 10*quota.PerSecond {
		t.Errorf("once confirmed: answered %v, holds %+v", ok, n.report.Holding())
	}
}
