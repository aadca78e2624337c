package leader

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// socketNode behaves as the data plane does, behind a link that delays and loses.
type socketNode struct {
	quota.SocketReport
	id        string
	life      int
	epoch     uint64
	cutUntil  int // a step
	reports   []wire.Report
	responses []wire.Answer
}

func (n *socketNode) hear(a wire.Answer) {
	if a.Incarnation != fmt.Sprint(n.life) || a.Epoch < n.epoch {
		return
	}
	n.epoch = a.Epoch
	if sent, ok := a.Sockets["up"]; ok && a.Nonce > n.Stamp {
		n.Share, n.Stamp = sent.Share, a.Nonce
	}
}

// socketWorld is nodes and their successive leaders.
type socketWorld struct {
	*stage
	rng         *rand.Rand
	all         []*socketNode
	stored      map[string]wire.Member
	limit, step int
}

const socketStep = 100 * time.Millisecond

func (w *socketWorld) elect(t *testing.T, epoch uint64) {
	w.stage = lead(t, Restored{Epoch: epoch, Members: slices.Collect(maps.Values(w.stored))})
	w.Configure(w.now, parse(t, fmt.Sprintf(`providers: {up: {upstream: "http://127.0.0.1:1", websocket: {max_connections: %d}}}`, w.limit)), status.Config{Revision: 8})
}

// advance lets each node report and hear, and returns the open sockets.
func (w *socketWorld) advance(lossy bool) (open int) {
	w.step++
	w.pass(socketStep, nil)
	for _, n := range w.all {
		if w.step < n.cutUntil {
			continue
		}
		n.reports = append(n.reports, wire.Report{
			Head: wire.Now(), Node: n.id, Incarnation: fmt.Sprint(n.life), Nonce: int64(w.step) * int64(socketStep), Epoch: n.epoch, State: status.Live,
			Revision: 8, Stats: &wire.Stats{Address: "127.0.0.1:1"}, Sockets: map[string]quota.SocketReport{"up": n.SocketReport},
		})
		for ; len(n.reports) > 0 && (!lossy || w.rng.IntN(3) > 0); n.reports = n.reports[1:] {
			if !lossy || w.rng.IntN(5) > 0 {
				w.Report(w.now, n.id, n.reports[0])
				w.carryOut()
			}
		}
		n.responses, w.answers[n.id] = append(n.responses, w.answers[n.id]...), nil
		for len(n.responses) > 0 && (!lossy || w.rng.IntN(3) > 0) {
			i := w.rng.IntN(len(n.responses))
			if !lossy || w.rng.IntN(5) > 0 {
				n.hear(n.responses[i])
			}
			n.responses = slices.Delete(n.responses, i, i+1)
		}
	}
	for _, m := range w.members {
		if w.stores {
			w.stored[m.Node] = m
		}
	}
	w.members = nil
	possible := 0
	for _, n := range w.all {
		served := max(min(n.Want, n.Share-n.Open), 0)
		n.Open, n.Want = n.Open+served, n.Want-served
		open, possible = open+n.Open, possible+max(n.Open, n.Share)
	}
	if possible > w.limit {
		for _, n := range w.all {
			w.t.Logf("%s: %+v, epoch %d", n.id, n.SocketReport, n.epoch)
		}
		w.t.Fatalf("step %d, epoch %d: the nodes may open %d of %d", w.step, w.epoch, possible, w.limit)
	}
	return open
}

// Through losses, delays, restarts, takeovers and a failing store the nodes can never open more than
// max_connections, and afterwards any one of them gets all the room that is left.
func TestConcurrencySharesKeepTheLimit(t *testing.T) {
	t.Parallel()
	for seed := range uint64(60) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			w := &socketWorld{rng: rng, limit: 1 + rng.IntN(12), stored: map[string]wire.Member{}}
			for i := range 2 + rng.IntN(3) {
				w.all = append(w.all, &socketNode{id: fmt.Sprint("node-", i)})
			}
			w.elect(t, 1)
			for range 400 {
				switch n, action := w.all[rng.IntN(len(w.all))], rng.IntN(100); {
				case action < 25:
					n.Want = rng.IntN(w.limit + 1)
				case action < 50:
					n.Open = rng.IntN(n.Open + 1)
				case action == 50 && w.step > n.cutUntil+50: // for less than concurrencyHold
					n.cutUntil = w.step + rng.IntN(100)
				case action == 51:
					*n = socketNode{id: n.id, life: n.life + 1}
				case action == 52:
					w.elect(t, w.epoch+1)
				case action == 53:
					w.stores = !w.stores
				case action == 54 && len(w.all) < 6:
					w.all = append(w.all, &socketNode{id: fmt.Sprint("node-", len(w.all))})
				}
				w.advance(true)
			}
			for _, n := range w.all {
				n.Want, n.cutUntil, n.Open = 0, 0, n.Open/2
			}
			w.all[rng.IntN(len(w.all))].Want, w.stores = w.limit, true
			for end := w.step + 100; w.advance(false) < w.limit; {
				if w.step > end {
					t.Fatalf("only %d of %d sockets are open", w.advance(false), w.limit)
				}
			}
		})
	}
}
