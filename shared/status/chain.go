package status

import (
	"cmp"
	"slices"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// Chain is the block chain behind a JSON-RPC provider. Of several, it is the most requested one.
type Chain struct {
	Head           uint64       `json:"head,omitempty" doc:"The newest block that a node knows of; absent if it is unknown."`
	HeadAgeSeconds float64      `json:"head_age_seconds,omitempty" doc:"Time since a node learned of that block. It also grows while the provider has no traffic."`
	Finalized      uint64       `json:"finalized,omitempty" doc:"The newest finalized block; absent if it is unknown."`
	PollRequests   uint64       `json:"poll_requests" doc:"Requests that the running nodes have sent since startup to track the chain head."`
	PollUnits      float64      `json:"poll_units" doc:"Quota units used by those requests; 0 if the provider has no plan."`
	WrongChain     []string     `json:"wrong_chain,omitempty" doc:"Upstreams that are not used because their chain id differs from that of the first account."`
	Stalled        []string     `json:"stalled,omitempty" doc:"Upstreams whose head has stopped under traffic, and has not caught up."`
	Behind         []string     `json:"behind,omitempty" doc:"Spare upstreams for whose newest block a read has waited in vain within the last minute."`
	Serving        wire.Serving `json:"serving,omitzero" doc:"Absent without a spare, or after five minutes without a request. Of several chains, it describes one that a spare serves, if there is any."`
}

// addChain combines the statistics of two nodes. Either may be nil.
func addChain(sum, node *wire.ChainStats) *wire.ChainStats {
	if sum == nil || node == nil {
		return cmp.Or(sum, node)
	}
	both := *sum
	if node.Head > sum.Head || (node.Head == sum.Head && node.HeadSince < sum.HeadSince) {
		both.Head, both.HeadSince = node.Head, node.HeadSince
	}
	both.Final, both.Serving = max(sum.Final, node.Final), sum.Serving.Or(node.Serving)
	both.Requests += node.Requests
	both.Units += node.Units
	both.WrongChain = slices.Compact(slices.Sorted(slices.Values(slices.Concat(sum.WrongChain, node.WrongChain))))
	both.Stalled = slices.Compact(slices.Sorted(slices.Values(slices.Concat(sum.Stalled, node.Stalled))))
	both.Behind = slices.Compact(slices.Sorted(slices.Values(slices.Concat(sum.Behind, node.Behind))))
	return &both
}

func describeChain(now time.Time, s *wire.ChainStats) *Chain {
	if s == nil {
		return nil
	}
	c := &Chain{Head: s.Head, Finalized: s.Final, PollRequests: s.Requests, PollUnits: float64(s.Units) / float64(config.Unit), WrongChain: s.WrongChain, Stalled: s.Stalled, Behind: s.Behind, Serving: s.Serving}
	if s.Head != 0 {
		c.HeadAgeSeconds = round(max(now.Sub(time.UnixMilli(s.HeadSince)).Seconds(), 0))
	}
	return c
}
