package efficiency

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/rig"
)

// bill sends a mix of calls while the chain advances and reorganises.
func (e *Efficiency) bill(ctx context.Context) error {
	mix, err := parseMix(e.Mix)
	for i := 0; err == nil && i < len(e.Nodes); i++ {
		err = e.billOf(ctx, e.Nodes[i], mix)
	}
	return err
}

// observed is what a client got. Results are judged after the run, which that would slow down.
type observed struct {
	sent, received time.Time
	result         [sha256.Size]byte
	err            error
}

func (e *Efficiency) billOf(ctx context.Context, nodes int, mix map[string]float64) error {
	chain := evm.Chain{Start: time.Now(), BlockTime: e.BlockTime, ReorgEvery: e.ReorgEvery, Finality: e.Finality, Transactions: billTransactions}
	p := &evm.Provider{Chain: chain, Behave: takes(15 * time.Millisecond)}
	r, err := e.startTestbed(ctx, p, e.ours(nodes, "", e.chainSetting("latest_ttl: "+e.LatestTTL.String())))
	if err != nil {
		return err
	}
	defer r.stop()
	first := chain.Head(time.Now()) + 1
	calls := e.schedule(mix, first)
	rig.Sleep(ctx, time.Until(chain.Time(first)))
	p.Units.Store(0)
	p.Bytes.Store(0)
	seen := make([]observed, len(calls))
	schedule := func(yield func(rig.Request) bool) {
		for _, c := range calls {
			if !yield(rig.Request{At: c.at, Node: c.node}) {
				return
			}
		}
	}
	rig.Load{Schedule: schedule, Send: func(q rig.Request) rig.Response {
		sent := time.Now()
		result, err := r.send(ctx, q.Node, calls[q.Number].Call)
		seen[q.Number] = observed{sent, time.Now(), sha256.Sum256(result), err}
		return rig.Response{Err: err}
	}}.Run(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	units, size := float64(p.Units.Load()), float64(p.Bytes.Load())
	v := judgeBill(chain, e.LatestTTL, calls, seen)
	name := fmt.Sprintf("bill, nodes=%d: ", nodes)
	e.row(name+"units against the ideal", units/float64(v.units), 1.2, "%.0f against %d; %d calls", units, v.units, len(calls))
	e.row(name+"MB from the provider against the ideal", size/float64(v.bytes), 1.2, "%.1f against %.1f MB", size/1e6, float64(v.bytes)/1e6)
	e.row(name+"results from replaced blocks, older than latest_ttl", float64(v.replaced), 0, "a fork every %d blocks of %v", e.ReorgEvery, e.BlockTime)
	e.row(name+"latest results older than latest_ttl", float64(v.outdated), 0, "latest_ttl %v; oldest of all results %v; %d of a replacement block that was never the head",
		e.LatestTTL, v.oldest.Round(time.Millisecond), v.neverHead)
	e.row(name+"failed or wrong", float64(v.failed), 0, "%s", v.failure)
	return nil
}

// billVerdict is the ideal, which pays once for each distinct result and receives it
// compressed, and what was wrong.
type billVerdict struct {
	units, bytes               int64
	replaced, outdated, failed int
	neverHead                  int
	oldest                     time.Duration
	failure                    string // the last one
}

func judgeBill(chain evm.Chain, ttl time.Duration, calls []timedCall, seen []observed) (v billVerdict) {
	paid := map[string]bool{}
	for i, c := range calls {
		o := seen[i]
		ideal, _ := chain.Result(c.Call, chain.Head(o.sent))
		if key := fmt.Sprintf("%s %s %x", c.Method, c.Params, sha256.Sum256(ideal)); !paid[key] {
			paid[key] = true
			v.units, v.bytes = v.units+c.Units(), v.bytes+evm.WireSize(ideal)
		}
		if o.err != nil {
			v.failed, v.failure = v.failed+1, o.err.Error()
			continue
		}
		age, known := ageOf(chain, c.Call, o)
		if !known { // perhaps of a replacement block, which is on the chain but was never its head
			canonical := chain
			canonical.ReorgEvery = 0
			age, known = ageOf(canonical, c.Call, o)
			if known {
				v.neverHead++
			}
		}
		v.oldest = max(v.oldest, age)
		switch {
		case !known:
			v.failed, v.failure = v.failed+1, fmt.Sprintf("the chain never had that result for %s %s", c.Method, c.Params)
		case age <= ttl:
		case len(c.Params) == 0 || bytes.Contains(fmt.Appendf(nil, "%s", c.Params), []byte("latest")):
			v.outdated++
		default:
			v.replaced++
		}
	}
	return v
}

// ageOf is for how long a result had been incorrect when its call was sent.
func ageOf(chain evm.Chain, c evm.Call, o observed) (age time.Duration, known bool) {
	for head := chain.Head(o.received); head >= evm.FirstHead; head-- {
		if result, _ := chain.Result(c, head); sha256.Sum256(result) == o.result {
			return max(0, o.sent.Sub(chain.Time(head+1))), true
		}
	}
	return 0, false
}
