package chain

import (
	"testing"

	"apiproxy.internal/shared/wire"
)

func TestStats(t *testing.T) {
	w := &world{now: minute, tagged: true, outdated: map[uint64]int64{}}
	w.grow(0, 101)
	s, clock := NewSet(nil), func() int64 { return w.now }
	s.Use(w.now, 1, []byte("/"), evm).Poll(clock, w.source)
	s.Use(w.now, 1, []byte("/"), evm).Poll(clock, func(Request) Response { return Response{Sent: true, Units: 20} })
	s.Use(w.now, 2, []byte("/rare"), evm)
	s.Hear(w.now, w.now, []wire.ChainNews{{Chain: 2, Seen: wire.Block{Number: 900}}, {Chain: 3, Seen: wire.Block{Number: 7}}}, nil)
	polls := Polls{Confirmed: 1, Failed: 1, Requests: 1, Units: 20}
	if all := s.Stats(); len(all) != 1 || all["p"].Head != 100 || all["p"].Final != 68 || all["p"].HeadSince != w.now || all["p"].Polls != polls {
		t.Errorf("%+v", all)
	}
	for id := range uint64(wire.MaxChains) {
		s.Use(w.now+1, 10+id, []byte("/other"), evm)
	}
	if got := s.Stats()["p"]; got.Head != 100 {
		t.Errorf("targets that were never polled have evicted the chain: %+v", got)
	}
	delete(s.chains, 1)
	if got := s.Stats()["p"]; got.Head != 0 || got.Polls != polls {
		t.Errorf("after the chain was evicted: %+v", got)
	}
}
