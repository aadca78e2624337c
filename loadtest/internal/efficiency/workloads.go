package efficiency

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/rig"
)

func blockReceipts(number int64) evm.Call { return rpcCall("eth_getBlockReceipts", `"%#x"`, number) }

// merge sends 20 equal calls at once.
func (e *Efficiency) merge(ctx context.Context) error {
	for _, mb := range []int{1, 10} {
		r, err := e.startTestbed(ctx, steadyProvider(mb*1e6, takes(250*time.Millisecond)), e.ours(1, "", e.chainSetting()))
		if err != nil {
			return err
		}
		before := r.provider.Bytes.Load()
		v := r.fire(ctx, 20, 20, 0, func() evm.Call { return blockReceipts(archived) })
		sent := r.provider.Bytes.Load() - before
		r.stop()
		if v.err != nil {
			return v.err
		}
		e.row(fmt.Sprintf("merge: provider calls for 20 equal results of %d MB", mb), float64(r.provider.Receipts.Load()), 1, "%.1f MB from the provider", float64(sent)/1e6)
	}
	return nil
}

// flaky has a provider that fails every 50th request. Calls go one at a time, because beside
// other calls each retry could by chance be a 50th request again.
func (e *Efficiency) flaky(ctx context.Context) error {
	r, err := e.startTestbed(ctx, steadyProvider(0, func(n int64) (time.Duration, bool) { return 0, n%50 == 0 }), e.ours(1, "", e.chainSetting()))
	if err != nil {
		return err
	}
	defer r.stop()
	v := r.fire(ctx, 1000, 1, 5*time.Millisecond, r.unique)
	e.row("flaky: failed reads of 1,000, provider fails 2 %", float64(v.failed), 0, "%d provider calls", v.requests)
	return nil
}

// tail has a provider that takes 15 to 25 ms, and a second for 2 % of the requests.
func (e *Efficiency) tail(ctx context.Context) error {
	options := []string{e.chainSetting()}
	if e.Hedge > 0 {
		options = append(options, fmt.Sprintf("hedge: {after: %v}", e.Hedge))
	}
	r, err := e.startTestbed(ctx, steadyProvider(0, func(n int64) (time.Duration, bool) {
		random := rand.New(rand.NewPCG(e.Seed, uint64(n))) //nolint:gosec // The seed repeats a run.
		if random.IntN(50) == 0 {
			return time.Second, false
		}
		return 15*time.Millisecond + time.Duration(random.Int64N(int64(10*time.Millisecond))), false
	}), e.ours(1, "", options...))
	if err != nil {
		return err
	}
	defer r.stop()
	const n = 2000
	v := r.fire(ctx, n, n, 10*time.Millisecond, r.unique)
	e.timing("tail: p99 in ms, 2 % of calls take 1 s", v.Percentile(99).Seconds()*1e3, 73, "median %v", v.Percentile(50).Round(time.Millisecond))
	e.timing("tail: provider calls per request", float64(v.requests)/n, 1.06, "hedge after %v", e.Hedge)
	return v.err
}

// bursts has a provider that is slow enough for all calls of a burst to overlap.
func (e *Efficiency) bursts(ctx context.Context) error {
	r, err := e.startTestbed(ctx, steadyProvider(0, takes(500*time.Millisecond)), e.ours(1, "", e.chainSetting()))
	if err != nil {
		return err
	}
	defer r.stop()
	var handshakes []int64
	for range 6 {
		r.handshakes.Store(0)
		if v := r.fire(ctx, 500, 500, 0, r.unique); v.err != nil {
			return v.err
		}
		rig.Sleep(ctx, 2*time.Second)
		handshakes = append(handshakes, r.handshakes.Load())
	}
	e.timing("bursts: TLS handshakes for a repeated burst of 500", float64(middle(handshakes[1:])), 10, "each burst: %v", handshakes)
	return nil
}

func middle[T cmp.Ordered](values []T) T { return slices.Sorted(slices.Values(values))[len(values)/2] }

// cpuLoad is a round of misses.
type cpuLoad struct {
	n, open  int
	gap      time.Duration
	latency  time.Duration
	receipts int // bytes of each result; 0 = a small call
}

// costRounds is how many rounds a median is taken of. Single rounds differ by up to a fifth.
const costRounds = 15

// costs is the median CPU time per call of each front. They take turns, so that other work
// on the machine affects all alike. One more round comes first, as a warm-up.
func (e *Efficiency) costs(ctx context.Context, l cpuLoad, fronts ...front) ([]time.Duration, error) {
	var testbeds []*testbed
	for _, f := range fronts {
		r, err := e.startTestbed(ctx, steadyProvider(l.receipts, takes(l.latency)), f)
		if err != nil {
			return nil, err
		}
		defer r.stop()
		testbeds = append(testbeds, r)
	}
	rounds := make([][]time.Duration, len(testbeds))
	for range 1 + costRounds {
		for i, r := range testbeds {
			next := r.unique
			if l.receipts > 0 {
				next = func() evm.Call { return blockReceipts(archived - r.serial.Add(1)) }
			}
			before, errBefore := r.resources()
			v := r.fire(ctx, l.n, l.open, l.gap, next)
			rig.Sleep(ctx, 300*time.Millisecond) // for what is written after the response
			after, errAfter := r.resources()
			if err := cmp.Or(errBefore, v.err, errAfter); err != nil {
				return nil, err
			}
			rounds[i] = append(rounds[i], (after.CPU-before.CPU)/time.Duration(l.n))
		}
	}
	costs := make([]time.Duration, len(testbeds))
	for i := range costs {
		costs[i] = middle(rounds[i][1:])
	}
	return costs, nil
}

func (e *Efficiency) ratio(name string, cost, base time.Duration, most float64) {
	e.timing(name, float64(cost)/float64(base), most, "%d µs against %d µs", cost.Microseconds(), base.Microseconds())
}

// cpu compares small misses with and without the shared cache.
func (e *Efficiency) cpu(ctx context.Context) error {
	for _, c := range []struct {
		name string
		load cpuLoad
	}{
		{"16 clients", cpuLoad{n: 4000, open: 16}},
		{"250 a second", cpuLoad{n: 750, open: 750, gap: 4 * time.Millisecond, latency: 15 * time.Millisecond}},
	} {
		costs, err := e.costs(ctx, c.load, e.ours(1, "", e.chainSetting()), e.ours(1, "shared_cache: off", e.chainSetting()))
		if err != nil {
			return err
		}
		e.ratio("cpu: small miss, "+c.name+", against shared cache off", costs[0], costs[1], 1.5)
	}
	return nil
}

// large compares misses of 1 MB at a standalone node with nginx. They are stored only with jsonrpc.chain.
func (e *Efficiency) large(ctx context.Context) error {
	if _, err := exec.LookPath("nginx"); err != nil {
		fmt.Fprintln(e.out, "| large | | | skipped | nginx is not installed |")
		return nil
	}
	costs, err := e.costs(ctx, cpuLoad{n: 60, open: 4, receipts: 1e6}, nginxFront, e.ours(0, ""), e.ours(0, "", e.chainSetting()))
	if err != nil {
		return err
	}
	e.ratio("large: CPU of a 1 MB miss, passed on, against nginx", costs[1], costs[0], 1.5)
	if e.Chain != "" {
		e.ratio("large: CPU of a 1 MB miss, stored, against nginx", costs[2], costs[0], 6.2)
	}
	return nil
}
