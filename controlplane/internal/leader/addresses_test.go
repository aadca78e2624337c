package leader

import (
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// A client sends 80 of its 100 requests a second. After a stall of a second, the node's reports
// arrive a millisecond apart.
func TestDelayedReportsAreNoBurst(t *testing.T) {
	const tick = time.Duration(quota.Tick)
	doc, _, err := config.Parse([]byte("rate_limit: {per_ip: {rate: 100, burst: 50}}"))
	if err != nil {
		t.Fatal(err)
	}
	s := lead(t, Restored{})
	s.Configure(s.now, doc, status.Config{Revision: 8})
	var sentAt time.Duration
	arriveAfter := func(gap time.Duration) {
		s.now = s.now.Add(gap)
		s.Confirmed(s.Moment(s.now), s.now)
		sentAt += tick
		s.report("a", "1", func(r *wire.Report) {
			r.Nonce = int64(sentAt)
			r.HeavyHitters = []quota.HeavyHitter{{Hash: 1, Taken: 4}}
		})
	}
	for range 10 {
		arriveAfter(tick)
	}
	arriveAfter(time.Second)
	for range 20 {
		arriveAfter(time.Millisecond)
	}
	arriveAfter(tick)

	balances := s.last("a").Balances
	if len(balances) != 1 || balances[0].Level < 20*quota.Token {
		t.Errorf("the balances are %+v, want one of at least 20 of the 50 tokens", balances)
	}
}
