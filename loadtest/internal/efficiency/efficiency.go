// Package efficiency measures what traffic costs through a cluster of processes.
package efficiency

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
)

// DefaultParts are the workloads that run unless others are chosen.
var DefaultParts = []string{"bill", "dapp", "watchers", "wallet", "merge", "flaky", "tail", "bursts", "cpu", "large", "idle", "sockets", "events", "history", "pods", "budgets", "providers", "memory", "operations"}

// Parts are all workloads. The hundred nodes of sizing need a quiet machine.
var Parts = slices.Concat(DefaultParts, []string{"sizing"})

// Efficiency measures what traffic costs in units, bytes, latency and CPU time.
type Efficiency struct {
	Bin, Dir string
	Parts    []string
	Chain    string        // the provider's jsonrpc.chain; "" = not set
	Hedge    time.Duration // its hedge.after in tail; 0 = not set

	// The rest describes bill and dapp; Nodes and Length also watchers; Nodes and Seed also wallet.
	Nodes                []int
	Length               time.Duration
	BlockTime, LatestTTL time.Duration
	ReorgEvery, Finality int64  // see evm.Chain
	Mix                  string // changes to DefaultMix and DappMix
	Seed                 uint64

	out     io.Writer
	missed  int
	timings []figure // of the part that is running

	releaseBins map[string]string // the directories of compiled releases, by commit
}

// Run prints a Markdown table, row by row. It fails if a target is missed, except one
// for latency or CPU time while other processes keep the machine busy.
func (e *Efficiency) Run(ctx context.Context, out io.Writer) error {
	bills := sync.OnceValue(func() error { return e.bills(ctx) }) // Both parts mostly wait, so they run side by side.
	both := func(context.Context) error { return bills() }
	parts := map[string]func(context.Context) error{
		"bill": both, "dapp": both, "merge": e.merge, "flaky": e.flaky, "tail": e.tail, "bursts": e.bursts, "cpu": e.cpu, "large": e.large, "idle": e.idle,
		"sockets": e.sockets, "events": e.events, "watchers": e.watchers, "wallet": e.wallet,
		"history": e.history, "pods": e.pods, "budgets": e.budgets, "providers": e.providers, "memory": e.memory, "sizing": e.sizing,
		"operations": e.operations,
	}
	if err := e.check(); err != nil {
		return err
	}
	e.out = out
	e.releaseBins = map[string]string{}
	fmt.Fprint(out, "| figure | result | at most | | note |\n|---|---|---|---|---|\n")
	var failures []error
	for _, name := range e.Parts {
		before := readCPUTimes()
		if err := parts[name](ctx); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", name, err))
		}
		e.judgeTimings(name, readCPUTimes().foreignShare(before))
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	if e.missed > 0 {
		failures = append(failures, fmt.Errorf("missed targets: %d", e.missed))
	}
	return errors.Join(failures...)
}

func (e *Efficiency) check() error {
	for _, name := range e.Parts {
		if !slices.Contains(Parts, name) {
			return fmt.Errorf("--parts: unknown part %q; choose from %s", name, strings.Join(Parts, ","))
		}
	}
	switch {
	case e.BlockTime < 50*time.Millisecond || e.Length < e.BlockTime || e.Length > time.Hour:
		return errors.New("--block-time must be at least 50ms, and --length between that and 1h")
	case slices.Contains(e.Parts, "dapp") && e.Length < slices.Max(dappBlockTimes):
		return fmt.Errorf("--length must be at least %v for the part dapp", slices.Max(dappBlockTimes))
	case e.LatestTTL <= 0 && slices.Contains(e.Parts, "bill"):
		return errors.New("--latest-ttl must be positive")
	case e.ReorgEvery != 0 && e.ReorgEvery < 3:
		return errors.New("--reorg-every must be 0 or at least 3")
	case e.Finality != 0 && (e.Finality < 2 || e.Finality > 10_000):
		return errors.New("--finality must be 0, or from 2 to 10000")
	case slices.ContainsFunc(e.Nodes, func(n int) bool { return n < 1 || n > 10 }):
		return errors.New("--nodes must be from 1 to 10")
	}
	_, err := parseMix(DappMix, e.Mix)
	return err
}

// chainSetting is the provider's setting for e.Chain.
func (e *Efficiency) chainSetting(more ...string) string {
	if e.Chain != "" {
		more = append(more, "chain: "+e.Chain)
	}
	return "jsonrpc: {" + strings.Join(more, ", ") + "}"
}

// steadyProvider has Ethereum's block time, no forks, and about so many bytes of receipts in a block.
func steadyProvider(receipts int, behave func(n int64) (time.Duration, bool)) *evm.Provider {
	return &evm.Provider{
		Chain:  evm.Chain{Start: time.Now(), BlockTime: 12 * time.Second, Finality: 64, Transactions: max(1, receipts/evm.ReceiptBytes)},
		Behave: behave,
	}
}

func takes(latency time.Duration) func(int64) (time.Duration, bool) {
	return func(int64) (time.Duration, bool) { return latency, false }
}
