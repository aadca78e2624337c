package wire

// Block names a block of a chain. Hash is a digest of the block's hash; 0 = unknown.
type Block struct {
	Number uint64 `json:"n"`
	Hash   uint64 `json:"h,omitempty"`
}

// ChainNews is one thing that a node has learned about a chain. The leader relays it to the other
// nodes once. If it is lost, their results still expire after latest_ttl.
type ChainNews struct {
	Chain uint64 `json:"id"` // a digest of provider and target
	// Seen is a block that a response named; IsHead, that it was named as the newest.
	Seen   Block `json:"seen,omitzero"`
	IsHead bool  `json:"head,omitempty"`
	// Lineage is the result of a poll: some ancestors of the head, oldest first, and the head.
	Lineage []Block `json:"line,omitempty"`
	Final   uint64  `json:"final,omitempty"` // the highest finalized number, with Lineage
	Age     int64   `json:"age,omitempty"`   // nanoseconds from the poll to the report
}

// Poller says whether the node that asked to poll a chain is the one that does.
type Poller struct {
	Chain uint64 `json:"id"`
	You   bool   `json:"you,omitempty"`
}

// Bounds of what one report says about chains.
const (
	MaxChains    = 256
	MaxChainNews = 64
	MaxLineage   = 8
)
