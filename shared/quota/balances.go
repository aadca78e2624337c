package quota

import "slices"

// Balances say who held the reserved but unspent units of a period when its record was written. After a
// crash, the next leader recovers those units from them; see package period.
type Balances struct {
	// Free is the leader's units, including inherited ones that it had not yet recovered.
	Free int64 `json:"free,omitempty"`
	// Doubtful says that Free may include units that a crashed node has spent.
	Doubtful bool `json:"doubtful,omitempty"`
	// Nodes lists every node to which the leader may grant units.
	Nodes []NodeBalance `json:"nodes,omitempty"`
}

// NodeBalance is one node's entry in Balances.
type NodeBalance struct {
	Node string `json:"node"`
	// Series identifies the process that counts Net. See PeriodReport.
	Series uint64 `json:"series,omitempty"`
	// Net is the units that the node had received from all leaders, less those returned.
	Net int64 `json:"net,omitempty"`
	// Unspent is the units that the node held, plus the estimates of its requests in flight.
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
