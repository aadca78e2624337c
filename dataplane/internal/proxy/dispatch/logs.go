package dispatch

import (
	"bytes"
	"time"

	"apiproxy.internal/dataplane/internal/protocol/chain"
	"apiproxy.internal/dataplane/internal/protocol/jsonrpc"
	"apiproxy.internal/dataplane/internal/proxy/inbound"
	"apiproxy.internal/dataplane/internal/upstream"
)

// An upstream that lacks the last blocks of a range may return the logs that it has, without an error.
// An indexer would never request the others, so such an upstream does not get the call.

// headTimeout is the longest wait for an upstream's head.
const headTimeout = 3 * time.Second

// passLogs reports whether the request may go to a server, as far as its ranges of logs are concerned.
func (x *Dispatcher) passLogs(s *upstream.Server) bool {
	if x.Network == nil {
		return true
	}
	last := x
	if x.Attempts == 0 {
		last = x.wholeRequest()
	}
	switch {
	case last.Attempts > 0 && s != last.Server:
		return x.HasBlock(s, x.logsEnd())
	case s.Name != x.in.Plan.RPC.Upstreams[0]:
		// The spare may be the only usable upstream for days, so a range that ends in the future passes.
		return x.HasBlock(s, min(x.logsEnd(), x.Network.View().Head.Number))
	}
	return true
}

// logsEnd is the highest block up to which the request reads logs; 0 = it names none.
func (x *Dispatcher) logsEnd() (end uint64) {
	var batch jsonrpc.Batch
	if !bytes.Contains(x.in.Request.Body, []byte("toBlock")) || batch.Parse(x.in.Request.Body) != nil {
		return 0
	}
	for i := range batch.Calls {
		end = max(end, batch.Calls[i].LogsEnd())
	}
	return end
}

// HasBlock reports whether a server has a block, and requests its head if that is unknown. It is true
// where the node cannot request heads.
func (x *Dispatcher) HasBlock(s *upstream.Server, number uint64) bool {
	if number == 0 || x.Network == nil || x.in.Mode == inbound.ForPreview || x.turn.HasOwnChain() {
		return true
	}
	if done := chain.CheckBlock(x.Network, x.env.Clock, time.Sleep, x.poll, s.Name, number); done != nil {
		x.Wait(done, headTimeout)
	}
	if chain.HasBlock(x.Network, s.Name, number) {
		return true
	}
	x.SpareLags = true
	if x.Attempts == 0 { // Later attempts leave out the servers that have failed.
		x.Ticket.Avoid(&x.in.Plan.Provider, s)
	}
	return false
}
