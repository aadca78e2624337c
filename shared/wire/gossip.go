package wire

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// Gossip is a node's entry in GossipBucket, under its id. Other nodes use it while no leader
// responds, and a new leader reads in it what it has not heard. All counters are running totals,
// so an entry that is old is still a lower bound.
type Gossip struct {
	Head
	Node        string    `json:"node"`
	Incarnation string    `json:"incarnation"`
	Time        time.Time `json:"time"`
	// Nonce, Epoch, State and Revision are as in a Report. The State of a goodbye is "gone".
	Nonce    int64  `json:"nonce"`
	Epoch    uint64 `json:"epoch"`
	State    string `json:"state"`
	Revision uint64 `json:"revision"`
	// LeaderSilentMS is for how long the node had not heard a leader. It is absent if it never has.
	LeaderSilentMS *int64 `json:"leader_silent_ms,omitempty"`

	Breakers []GossipBreaker               `json:"breakers,omitempty"`
	Closures []Closure                     `json:"closures,omitempty"` // by providers, not yet heard by a leader
	Periods  map[string]quota.PeriodReport `json:"periods,omitempty"`
	Stats    *Stats                        `json:"stats,omitempty"`
}

// GossipBreaker is what a node has seen of a provider that it has used in the last 10 s.
type GossipBreaker struct {
	Provider string `json:"provider"`
	// Generation is that of the cluster's breaker. Evidence about another one is ignored.
	Generation
	State       string `json:"state"`              // of the node's own breaker
	Failures    int    `json:"failures,omitempty"` // consecutive ones
	FailedAgoMS int64  `json:"failed_ago_ms,omitempty"`
	Targets     string `json:"targets,omitempty"` // as in Evidence
}

// BreakerTally sums the evidence of the nodes that have used a provider in the last 10 s.
type BreakerTally struct {
	Failures  int // consecutive ones, summed over the nodes
	Attempted int // the number of nodes
	Failing   int // those whose last attempt has failed
}

// Opens reports whether the evidence opens the cluster's breaker. One faulty node among several
// does not.
func (t BreakerTally) Opens(threshold int) bool {
	return t.Failures >= threshold && t.Attempted > 0 && 2*t.Failing >= t.Attempted
}
