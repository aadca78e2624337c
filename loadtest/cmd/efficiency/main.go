// Command efficiency measures what traffic costs through a cluster of processes, and
// prints each figure beside its target: make efficiency.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"apiproxy.internal/loadtest/internal/efficiency"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "efficiency:", err)
		os.Exit(1)
	}
}

func run() error {
	var e efficiency.Efficiency
	bin := flag.String("bin", "bin", "`DIR` with the controlplane and dataplane binaries")
	flag.StringVar(&e.Dir, "dir", "", "`DIR` for data and logs; default: a temporary one")
	parts := flag.String("parts", strings.Join(efficiency.DefaultParts, ","), "the workloads to run; sizing, with up to 100 nodes, runs only if it is named")
	flag.StringVar(&e.Chain, "chain", "evm", "the provider's jsonrpc.chain; empty leaves it unset")
	flag.DurationVar(&e.Hedge, "hedge", 40*time.Millisecond, "tail: the provider's hedge.after; 0 disables hedging")
	nodes := flag.String("nodes", "1,3", "bill, dapp, watchers, wallet: node counts")
	flag.DurationVar(&e.Length, "length", time.Minute, "bill, dapp, watchers: duration of each run")
	flag.DurationVar(&e.BlockTime, "block-time", 2*time.Second, "bill: time between blocks; dapp has 12s and 2s")
	flag.DurationVar(&e.LatestTTL, "latest-ttl", 500*time.Millisecond, "bill, dapp: the provider's jsonrpc.latest_ttl")
	flag.Int64Var(&e.ReorgEvery, "reorg-every", 7, "bill, dapp: blocks between reorganisations; 0 = none")
	flag.Int64Var(&e.Finality, "finality", 16, "bill, dapp: depth of the finalized block; 0 = the chain has no such tag")
	flag.StringVar(&e.Mix, "mix", "", "bill, dapp: changes to "+efficiency.DefaultMix+" and to "+efficiency.DappMix+" (calls per second, and the number of followers)")
	flag.Uint64Var(&e.Seed, "seed", 1, "random seed for the calls in bill, dapp and wallet, and the latencies in tail")
	flag.Parse()
	// Some commands run in another directory.
	var err error
	if e.Bin, err = filepath.Abs(*bin); err != nil {
		return err
	}
	e.Parts = strings.Split(*parts, ",")
	for text := range strings.SplitSeq(*nodes, ",") {
		n, err := strconv.Atoi(text)
		if err != nil {
			return fmt.Errorf("--nodes: %q is not a number", text)
		}
		e.Nodes = append(e.Nodes, n)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return e.Run(ctx, os.Stdout)
}
