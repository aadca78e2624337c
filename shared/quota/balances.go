package quota

import "slices"

// Balances say where the reserved but unspent units of a period were when its record was written.
// Package period explains how the next leader uses them.
type Balances struct {
	// Free is what the leader had, including what it had inherited and not yet recovered.
	Free int64 `json:"free,omitempty"`
	// Doubtful says that Free may include units that a crashed node has spent.
	Doubtful bool `json:"doubtful,omitempty"`
	// Nodes are all to which the leader may grant units.
	Nodes []NodeBalance `json:"nodes,omitempty"`
}

// NodeBalance is one node's entry in Balances.
type NodeBalance struct {
	Node string `json:"node"`
	// Series is that of the node's reports. See PeriodReport.
	Series uint64 `json:"series,omitempty"`
	// Net is what the node had received from all leaders, less what it had returned.
	Net int64 `json:"net,omitempty"`
	// Unspent is what it had in hand, and the estimates of its requests in flight.
	Unspent int64 `json:"unspent,omitempty"`
}

// Sane returns a copy with every amount in its range.
func (b Balances) Sane() Balances {
	b.Free = clampSigned(b.Free)
	b.Nodes = slices.Clone(b.Nodes)
	for i := range b.Nodes {
		b.Nodes[i].Net = clampSigned(b.Nodes[i].Net)
		b.Nodes[i].Unspent = clamp(b.Nodes[i].Unspent, MaxTotal)
	}
	return b
}

func clampSigned(amount int64) int64 { return min(max(amount, -maxReserved), maxReserved) }
