package chain

import (
	"testing"

	"apiproxy.internal/dataplane/internal/protocol/jsonrpc"
)

func TestPinFailedInBothReleasedForms(t *testing.T) {
	for release, fail := range map[string]func(*Chain, int64){
		"0.3.0": func(c *Chain, _ int64) { c.PinFailed() },
		"0.4.0": func(c *Chain, now int64) { c.PinFailed(now) },
	} {
		w, c := polled(2000)
		pinned := c.View()
		if !c.PinHeld(pinned, w.now) || c.PinHeld(pinned, pinned.PinUntil) {
			t.Errorf("%s: the pin must hold exactly until %d", release, pinned.PinUntil)
		}
		fail(c, w.now)
		if c.View().Pin != "" {
			t.Errorf("%s: the head is still pinned", release)
		}
		w.now += second
		c.Poll(func() int64 { return w.now }, w.source)
		if c.View().Pin == "" {
			t.Errorf("%s: the head is not pinned after the next poll", release)
		}
	}
}

func TestStampInBothReleasedForms(t *testing.T) {
	w, c := polled(2000)
	for kind, r := range map[Kind]Result{
		Pinned: {Upstream: "u", Subject: jsonrpc.Subject{About: jsonrpc.Newest}, Pinned: true},
		Latest: {Upstream: "u", Subject: jsonrpc.Subject{About: jsonrpc.Newest, IsHead: true}, Evidence: w.block(w.head())},
	} {
		stamp, ok := c.Stamp(w.now, c.View(), r)
		if !ok || stamp.Kind != kind {
			t.Errorf("the form of 0.4.0 returns %+v and %t, want the kind %v", stamp, ok, kind)
		}
		former, ok := c.Stamp(w.now, c.View(), r.Upstream, r.Subject, r.Evidence, r.Pinned)
		if !ok || former != stamp {
			t.Errorf("the form of 0.3.0 returns %+v and %t, want %+v", former, ok, stamp)
		}
	}
}
