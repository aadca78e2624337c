package leader

import (
	"reflect"
	"testing"
	"time"

	"apiproxy.internal/shared/wire"
)

func TestChainsAreRelayedAndHaveOnePoller(t *testing.T) {
	s := lead(t, Restored{})
	everyone := func() {
		s.report("a", "a1", nil)
		s.report("b", "b1", nil)
	}
	s.pass(time.Second, everyone)
	s.pass(time.Millisecond, nil)
	news := []wire.ChainNews{{Chain: 9, Seen: wire.Block{Number: 101, Hash: 7}}}
	s.report("a", "a1", func(r *wire.Report) { r.Chains = news })
	if !reflect.DeepEqual(s.last("b").Chains, news) || s.last("a").Chains != nil {
		t.Errorf("a hears %v, b %v", s.last("a").Chains, s.last("b").Chains)
	}
	polls := func(id string) bool {
		s.pass(time.Millisecond, nil)
		s.report(id, id+"1", func(r *wire.Report) { r.Polls = []uint64{9} })
		return s.last(id).Pollers[0].You
	}
	if !polls("b") || polls("a") || !polls("b") {
		t.Error("the first node that asks is not the only poller")
	}
	s.pass(2*time.Second, everyone)
	if !polls("a") || polls("b") {
		t.Error("a poller that no longer asks is not replaced")
	}
}

// News is sent once, so it cannot wait for a node's second report.
func TestChainsAreRelayedToANodeThatHasJustJoined(t *testing.T) {
	s := lead(t, Restored{})
	s.pass(time.Second, func() { s.report("a", "a1", nil) })
	s.report("b", "b1", nil)
	s.pass(time.Millisecond, nil)
	news := []wire.ChainNews{{Chain: 9, Seen: wire.Block{Number: 101, Hash: 7}}}
	s.report("a", "a1", func(r *wire.Report) { r.Chains = news })
	if got := s.last("b").Chains; !reflect.DeepEqual(got, news) {
		t.Errorf("b hears %v", got)
	}
}

func TestTermsAreToldToANodeThatMayHaveMissedThem(t *testing.T) {
	spare := wire.ChainNews{Chain: 9, Term: wire.Term{Began: 20, Serving: "api/spare", Former: "api", Reason: "failed"}}
	older := wire.ChainNews{Chain: 9, Term: wire.Term{Began: 10, Serving: "api"}}
	for name, c := range map[string]struct {
		node, incarnation string
		silence, age      time.Duration
		want              []wire.ChainNews
	}{
		"it starts":           {node: "c", incarnation: "c1", want: []wire.ChainNews{spare}},
		"it rejoins":          {node: "b", incarnation: "b1", silence: 2 * time.Second, want: []wire.ChainNews{spare}},
		"it has heard them":   {node: "b", incarnation: "b1"},
		"nobody repeats them": {node: "c", incarnation: "c1", age: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			s := lead(t, Restored{})
			onlyA := func() { s.report("a", "a1", nil) }
			both := func() { onlyA(); s.report("b", "b1", nil) }
			s.pass(time.Second, both)
			s.pass(time.Millisecond, nil)
			s.report("a", "a1", func(r *wire.Report) { r.Chains = []wire.ChainNews{spare, older, {Chain: 7, Hint: 5}} })
			s.pass(time.Second+c.age, both)
			s.pass(c.silence, onlyA)
			s.pass(time.Millisecond, nil)
			s.report(c.node, c.incarnation, func(r *wire.Report) { r.Polls = []uint64{9} }) // It gets a response in any case.
			if got := s.last(c.node).Chains; !reflect.DeepEqual(got, c.want) {
				t.Errorf("it hears %v, want %v", got, c.want)
			}
		})
	}
}

func TestRememberedTermsAreBounded(t *testing.T) {
	s := lead(t, Restored{})
	for id := range uint64(wire.MaxChains + 10) {
		s.pass(time.Millisecond, nil)
		s.report("a", "a1", func(r *wire.Report) {
			r.Chains = []wire.ChainNews{{Chain: id, Term: wire.Term{Began: 1, Serving: "api/spare"}}}
		})
	}
	s.report("b", "b1", nil)
	if got := len(s.last("b").Chains); got != wire.MaxChains {
		t.Errorf("a new node hears %d terms", got)
	}
}
