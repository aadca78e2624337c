package chaincheck

import (
	"time"

	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/dataplane/internal/chain/serving"
)

// prober sends the requests that package serving needs, and keeps their time. It outlasts the caller's request.
type prober struct {
	clock func() int64
	poll  Poller
	chain *chain.Chain
}

// with calls f with the state of the upstreams. The channel is closed after the next report or takeover.
func (p prober) with(f func(now int64, s *serving.State)) (news <-chan struct{}) {
	now := p.clock()
	requests, news := p.chain.WithOrder(now, func(s *serving.State) { f(now, s) })
	p.start(requests)
	return news
}

func (p prober) start(requests []serving.Request) {
	for _, r := range requests {
		go p.send(r)
	}
}

func (p prober) send(r serving.Request) {
	source := p.poll.source(serving.CatchUpTimeout) // An upstream whose bucket is busy has not failed.
	if r.Block != 0 {
		p.chain.RequestHistory(p.clock, source, r)
		return
	}
	time.Sleep(time.Duration(r.At - p.clock()))
	overdue := time.AfterFunc(serving.ReportTimeout, func() { p.start(p.chain.NoteOverdue(p.clock(), r.Upstream)) })
	got := p.chain.RequestReport(p.clock, source, r.Upstream)
	p.start(p.chain.NoteReport(p.clock(), r.Upstream, got, !overdue.Stop()))
}

// watchSilence calls CheckSilence after a pause, and again for as long as that demands it.
func (p prober) watchSilence(pause time.Duration) {
	time.AfterFunc(pause, func() {
		p.with(func(now int64, s *serving.State) {
			if again := s.CheckSilence(now); again != serving.Never {
				p.watchSilence(time.Duration(again - now))
			}
		})
	})
}
