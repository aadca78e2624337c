package lease

import (
	"math/rand/v2"
	"testing"

	"apiproxy.internal/shared/quota"
)

// A handshake passes exactly if the limit and the newest share have room, and one that waits is
// woken when that changes.
func TestSocketsKeepToTheirShare(t *testing.T) {
	const most = 5
	for seed := range uint64(200) {
		rng, standalone := rand.New(rand.NewPCG(seed, 0)), seed%4 == 0
		s := NewSockets(func() {})
		if standalone {
			s = NewSockets(nil)
		}
		var want quota.SocketReport
		var waiting []<-chan struct{}
		room := func() bool { return want.Open < most && (standalone || want.Open < want.Share) }
		take := func(waited bool) {
			again, full := s.Take("a", most, waited)
			if (again == nil) != room() || (want.Open == most && !full) {
				t.Fatalf("seed %d: passed %t, full %t with %+v", seed, again == nil, full, want)
			}
			if again == nil {
				want.Open++
			} else {
				waiting = append(waiting, again)
			}
		}
		for step := range int64(200) {
			switch action := rng.IntN(6); {
			case action == 0:
				take(false)
			case action == 1 && len(waiting) > 0:
				waiting = waiting[1:]
				take(true)
			case action == 2 && len(waiting) > 0:
				waiting = waiting[1:]
				s.GiveUp("a")
			case action == 3 && want.Open > 0:
				want.Open--
				s.Release("a")
			case action == 4 && !standalone: // responses overtake each other
				nonce, share := step-rng.Int64N(20), rng.IntN(most+3)
				s.Apply(nonce, nonce, 0, map[string]quota.SocketShare{"a": {Share: share}})
				if nonce > want.Stamp {
					want.Stamp, want.Share = nonce, share
				}
			}
			want.Want = len(waiting)
			if s.Report()["a"] != want {
				t.Fatalf("seed %d: reported %+v, want %+v", seed, s.Report(), want)
			}
			for _, again := range waiting {
				select {
				case <-again:
				default:
					if room() {
						t.Fatalf("seed %d: a handshake sleeps with %+v", seed, want)
					}
				}
			}
		}
	}
}
