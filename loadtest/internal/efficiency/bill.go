package efficiency

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"slices"
	"sync"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/rig"
)

var dappBlockTimes = []time.Duration{12 * time.Second, 2 * time.Second}

// billLead is the time for a cluster to start. With it each run meets the same blocks and forks.
const billLead = 8 * time.Second

// billRun is a mix of calls on a cluster, while the chain advances and reorganises.
type billRun struct {
	dapp      bool
	nodes     int
	blockTime time.Duration

	// The rest is what happened.
	chain evm.Chain
	calls []timedCall
	seen  []observed
	paid  charges
	bytes int64
	err   error
}

// bills makes the runs of the parts bill and dapp, all at once.
func (e *Efficiency) bills(ctx context.Context) error {
	var runs []*billRun
	if slices.Contains(e.Parts, "bill") {
		for _, nodes := range e.Nodes {
			runs = append(runs, &billRun{nodes: nodes, blockTime: e.BlockTime})
		}
	}
	if slices.Contains(e.Parts, "dapp") {
		for _, blockTime := range dappBlockTimes {
			for _, nodes := range e.Nodes {
				runs = append(runs, &billRun{dapp: true, nodes: nodes, blockTime: blockTime})
			}
		}
	}
	var running sync.WaitGroup
	for _, b := range runs {
		running.Go(func() { b.err = e.sendMix(ctx, b) })
	}
	running.Wait()
	var failures []error
	for _, b := range runs {
		if b.err == nil {
			e.printBill(b)
		}
		failures = append(failures, b.err)
	}
	return errors.Join(failures...)
}

func (e *Efficiency) sendMix(ctx context.Context, b *billRun) error {
	base, transactions := DefaultMix, billTransactions
	if b.dapp {
		base, transactions = DappMix, dappTransactions
	}
	mix, err := parseMix(base, e.Mix)
	if err != nil {
		return err
	}
	b.chain = evm.Chain{
		Start: time.Now().Add(billLead - b.blockTime), BlockTime: b.blockTime,
		ReorgEvery: e.ReorgEvery, Finality: e.Finality, Transactions: transactions,
	}
	var charged ledger
	p := &evm.Provider{Chain: b.chain, Behave: takes(15 * time.Millisecond), Served: charged.served}
	// TLS changes no bill, and on a busy machine the handshakes of all runs would overload the provider.
	r, err := e.startTestbedWith(ctx, p, e.ours(b.nodes, "", e.chainSetting("latest_ttl: "+e.LatestTTL.String())), (*httptest.Server).Start)
	if err != nil {
		return err
	}
	defer r.stop()
	first := b.chain.Head(time.Now()) + 1
	b.calls = e.schedule(mix, b.blockTime, first)
	b.seen = make([]observed, len(b.calls))
	rig.Sleep(ctx, time.Until(b.chain.Time(first)))
	charged.take()
	p.Bytes.Store(0)
	schedule := func(yield func(rig.Request) bool) {
		for _, c := range b.calls {
			if !yield(rig.Request{At: c.at, Node: c.node}) {
				return
			}
		}
	}
	rig.Load{Schedule: schedule, Send: func(q rig.Request) rig.Response {
		sent := time.Now()
		got, err := r.exchange(ctx, q.Node, b.calls[q.Number].Call)
		b.seen[q.Number] = observed{sent, time.Now(), got.digest(), err}
		return rig.Response{Err: err}
	}}.Run(ctx)
	b.paid, b.bytes = charged.take(), p.Bytes.Load()
	return ctx.Err()
}

func (e *Efficiency) printBill(b *billRun) {
	v := judgeBill(b.chain, e.LatestTTL, b.calls, b.seen)
	name, most := fmt.Sprintf("bill, nodes=%d: ", b.nodes), 1.2
	if b.dapp {
		name, most = fmt.Sprintf("dapp, %v blocks, nodes=%d: ", b.blockTime, b.nodes), 1.4
	}
	paid, ideal := b.paid.units.total(), v.ideal.total()
	e.row(name+"units against the ideal", float64(paid)/float64(ideal), most, "%d against %d; %d calls of an assumed mix", paid, ideal, len(b.calls))
	for k, units := range b.paid.units {
		if units > 0 || v.ideal[k] > 0 {
			fmt.Fprintf(e.out, "| – %s | %d | | | ideal %d |\n", kindNames[k], units, v.ideal[k])
		}
	}
	if !b.dapp {
		// No cache can meet the two rows below unless it reads the head once in each latest_ttl.
		head := replyAt(b.chain, rpcCall("eth_getBlockByNumber", `"latest",false`), evm.FirstHead)
		heads := int64(e.Length/e.LatestTTL) * evm.WireSize(head.Result)
		e.row(name+"MB from the provider against the ideal", float64(b.bytes)/float64(v.bytes+heads), 1.2,
			"%.2f MB, of which %.2f for polls, against %.2f MB of results and %.2f for one head in each latest_ttl",
			float64(b.bytes)/1e6, float64(b.paid.ownBytes)/1e6, float64(v.bytes)/1e6, float64(heads)/1e6)
	}
	e.row(name+"results from replaced blocks, older than latest_ttl", float64(v.replaced), 0, "a fork every %d blocks of %v", e.ReorgEvery, b.blockTime)
	e.row(name+"latest results older than latest_ttl", float64(v.outdated), 0, "latest_ttl %v; oldest of all results %v", e.LatestTTL, v.oldest.Round(time.Millisecond))
	e.row(name+"failed or wrong", float64(v.failed), 0, "%s", v.failure)
}
