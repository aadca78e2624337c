package backend

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/controlplane/internal/membership"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// idle carries out nothing.
type idle struct{}

func (idle) Answer(string, wire.Answer)                     {}
func (idle) WriteBreaker(string, wire.BreakerEntry)         {}
func (idle) EndHold(string, time.Time)                      {}
func (idle) WriteMember(wire.Member)                        {}
func (idle) DropMember(string, uint64)                      {}
func (idle) WritePeriod(string, quota.PeriodRecord, uint64) {}
func (idle) Renew()                                         {}
func (idle) Probe(membership.Probe)                         {}
func (idle) Event(string, any)                              {}
func (idle) Ahead(uint64)                                   {}
func (idle) Refused(string)                                 {}
func (idle) WriteClosures(wire.StoredClosures)              {}

// A request that waits is woken by what it waits for, and costs the leader next to
// nothing meanwhile.
func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		loop := leader.Run(nil, leader.New(time.Now(), leader.Restored{Epoch: 1}, idle{}))
		defer loop.Stop()
		c := &Backend{Parts: Parts{Running: t.Context(), Loop: func() *leader.Loop { return loop }}}
		var nonce int64
		says := func(change func(r *wire.Report)) {
			nonce++
			r := wire.Report{Head: wire.Now(), Node: "n", Incarnation: "i", Nonce: nonce, Epoch: 1, State: status.Live, Revision: 1}
			change(&r)
			c.ask(func(l *leader.Leader, now time.Time) { l.Report(now, "n", r) })
		}
		nothing := func(*wire.Report) {}
		says(nothing)
		c.ask(func(l *leader.Leader, now time.Time) {
			l.Configure(now, config.Default(), status.Config{Revision: 2})
			l.Purge(now, []wire.Purge{{ID: "p"}})
		})
		for name, row := range map[string]struct {
			revision uint64
			event    func(r *wire.Report) // that it waits for
			done     func(*leader.Leader, time.Time) bool
		}{
			"a revision": {event: func(r *wire.Report) { r.Revision = 2 }, done: func(l *leader.Leader, _ time.Time) bool {
				_, pending := l.Progress(2)
				return len(pending) == 0
			}},
			"a purge": {event: func(r *wire.Report) { r.Purged = []wire.Purged{{ID: "p"}} }, done: func(l *leader.Leader, now time.Time) bool {
				return l.Purging(now, "p")[0].Done
			}},
			"a goodbye": {event: func(r *wire.Report) { r.State = status.Gone }, done: func(l *leader.Leader, now time.Time) bool {
				return len(l.Purging(now, "p")) == 0
			}},
		} {
			says(nothing)
			looks, ended := 0, make(chan time.Time, 1)
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			go func() {
				c.await(ctx, func(l *leader.Leader, now time.Time) bool { looks++; return row.done(l, now) })
				ended <- time.Now()
			}()
			for range 10 * 20 { // ten seconds of reports without news
				time.Sleep(50 * time.Millisecond)
				says(nothing)
			}
			synctest.Wait()
			if looks > 12 {
				t.Errorf("%s: %d looks in ten seconds without news", name, looks)
			}
			happened := time.Now()
			says(row.event)
			if after := (<-ended).Sub(happened); after != 0 {
				t.Errorf("%s: seen %v after it happened", name, after)
			}
			cancel()
		}
		// What is not to come is looked for once more at the end.
		ctx, cancel := context.WithTimeout(context.Background(), time.Second/2)
		defer cancel()
		looks := 0
		c.await(ctx, func(*leader.Leader, time.Time) bool { looks++; return false })
		if looks != 2 {
			t.Errorf("%d looks, want one at once and one at the end", looks)
		}
	})
}
