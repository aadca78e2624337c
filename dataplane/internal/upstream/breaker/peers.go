package breaker

import (
	"strings"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/shared/wire"
)

// Without a leader, each node applies the leader's rule to its own evidence and to that of the other
// nodes. It opens only its own breaker, and its own probes close that again.

// Peer is another node's evidence, and when that node wrote it.
type Peer struct {
	wire.GossipBreaker
	At int64
}

// Gossip is the evidence for other nodes, without the provider's name. It reports false if the
// provider was not used lately.
func (b *Breaker) Gossip(now int64) (wire.GossipBreaker, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	g := wire.GossipBreaker{Generation: b.cluster.gen, State: b.state.String(), Failures: b.failures, Targets: b.listTargetsLocked()}
	if b.failures > 0 {
		g.FailedAgoMS = time.Duration(now - b.lastFailure).Milliseconds()
	}
	return g, now-b.touched.Load() < attemptedFor
}

// HearPeers opens a closed breaker if a leader would. It does nothing while there is a leader.
func (b *Breaker) HearPeers(now int64, peers []Peer) Transition {
	b.mu.Lock()
	defer b.unlockAndTell()
	if !b.cluster.alone || b.state != outcome.Closed {
		return Transition{}
	}
	var tally wire.BreakerTally
	failed := wire.FailedTargets{}
	if now-b.touched.Load() < attemptedFor {
		count(&tally, failed, b.failures, b.listTargetsLocked())
	}
	for _, p := range peers {
		if p.Generation != b.cluster.gen || now-p.At >= attemptedFor {
			continue
		}
		failedAt := p.At - min(max(p.FailedAgoMS, 0), time.Hour.Milliseconds())*int64(time.Millisecond)
		if b.closedAt != 0 && failedAt <= b.closedAt {
			p.Failures = 0 // this node's probes have succeeded since
		}
		most := b.config.FailureThreshold + strings.Count(p.Targets, "/") // Failures of routes may count as one.
		count(&tally, failed, min(max(p.Failures, 0), most), p.Targets)
	}
	tally.Failures += failed.RouteCorrection()
	if !tally.Opens(b.config.FailureThreshold) {
		return Transition{}
	}
	b.urgentLocked()
	b.openedAt = now
	b.cluster.openedWithPeers = true
	t := b.enterLocked(outcome.Open)
	t.Failures = tally.Failures
	b.publishLocked()
	return t
}

func count(tally *wire.BreakerTally, failed wire.FailedTargets, failures int, targets string) {
	tally.Attempted++
	tally.Failures += failed.Count(failures, targets, 1)
	if failures > 0 {
		tally.Failing++
	}
}
