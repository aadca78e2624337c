package twin

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/loadtest/internal/seeded"
	"apiproxy.internal/loadtest/internal/timeline"
)

// The layout with a spare needs no direct run: one of its two upstreams is always healthy and has
// quota, so every read must be served.

const (
	spareStream = 77
	// rhythmTime lets a node see that blocks come regularly, even if no caller asks for the head.
	rhythmTime = 3 * time.Minute
	hang       = time.Hour
)

const spareAccounts = `    order: [default]
    accounts:
      default: {keys: [{value_env: ALCHEMY_API_KEY}]}
      spare: {plan: alchemy-payg, upstream: %q, keys: [{value_env: ALCHEMY_API_KEY}]}
plans: {alchemy-payg: {extends: alchemy-payg, windows: {throughput: {limit: %d}}}}
`

// spareThroughput is the limit of the spare's short window: that of alchemy-payg, or the demand of
// the busiest ten seconds if that is more. Otherwise the proxy would be right to refuse reads.
func (j *judge) spareThroughput() int {
	limit, demand, oldest := 100_000, 0, 0
	for _, op := range j.operations {
		demand += j.fullPrice(op).Short
		for ; j.operations[oldest].at < op.at-j.shortWindow(); oldest++ {
			demand -= j.fullPrice(j.operations[oldest]).Short
		}
		limit = max(limit, demand)
	}
	return limit
}

// spareScenario has troubles at the first upstream only.
type spareScenario struct {
	*scenario
	layout             string
	stallFrom, stallTo time.Duration
	impatient          sdk
	limitsLogs         bool
	spentAt            time.Duration // If set, another program spends the month then.
}

// Seed 22 has a revoked key, and seed 57 has server errors for some calls of a batch. During a hang, the spare
// names a new block in seed 69, and a caller leaves its head check in seed 29. Seed 32 has a receipt after a nonce.
func TestSpareSeeds(t *testing.T) {
	for _, seed := range []int{1, 2, 3, 4, 22, 29, 32, 57, 69} {
		t.Run(strconv.Itoa(seed), func(t *testing.T) { judgeSpare(t, seed) })
	}
}

// staleBound is the manual's bound on how far a read is behind.
func (s *spareScenario) staleBound() time.Duration {
	return max(time.Minute, 10*s.blockTime) + 90*time.Second
}

func drawSpareScenario(seed int) *spareScenario {
	r := seeded.NewDice(seed, spareStream)
	s := &spareScenario{scenario: &scenario{seed: seed, plan: alchemy, tempo: 1, length: 90 * time.Second}}
	s.layout = seeded.Pick(r, standalone, standalone, standalone, fleet)
	s.latency = seeded.Pick(r, 40*ms, 150*ms, 400*ms)
	s.blockTime = seeded.Pick(r, 250*ms, 2*time.Second, 12*time.Second)
	s.limitsLogs = r.OneIn(2)
	kind := []string{"outage", "stall", "route", "stall", "hang"}[seed%5]
	from := 10*time.Second + r.UpTo(20*time.Second)
	trouble := timeline.Trouble{From: from, To: from + seeded.Pick(r, 2*time.Second, 20*time.Second, 50*time.Second)}
	if kind == "stall" {
		s.stallFrom = rhythmTime + from
		s.stallTo = s.stallFrom + s.staleBound() + 30*time.Second
		s.begin = s.stallTo - time.Minute // The heavy traffic comes when it matters.
		s.length += s.begin
	}
	for range 1 + r.IntN(2) {
		s.addClient(r)
	}
	s.addSteadyReader(r)
	switch kind {
	case "outage":
		trouble.Status = seeded.Pick(r, 500, 502, 503)
	case "route":
		trouble.Route = seeded.Pick(r, s.operations...).parts[0].Route
		trouble.Status = seeded.Pick(r, 500, 503, 504)
		trouble.Plain = true
	case "hang":
		trouble.Delay = hang
	}
	if kind != "stall" {
		s.troubles = append(s.troubles, trouble)
	}
	s.addTraces(seeded.NewDice(seed, spareStream+1))
	s.addAccountFault(seeded.NewDice(seed, spareStream+2))
	s.addNFTReader(seeded.NewDice(seed, spareStream+3))
	if kind != "stall" { // A stalled upstream itself contradicts the spare's nonces.
		s.drawManager()
	}
	s.addImpatientReader(seeded.NewDice(seed, impatientStream))
	s.numberOperations()
	return s
}

// addSteadyReader keeps the chain under traffic, with calls that may never name a block.
func (s *spareScenario) addSteadyReader(r seeded.Dice) {
	namesHead := r.OneIn(2)
	for at := time.Second; at < s.length; at += time.Second + r.UpTo(time.Second) {
		p := read("eth_getBalance", len(s.operations), 0)
		if namesHead && r.OneIn(2) {
			p = call("eth_blockNumber", "")
		}
		s.operations = append(s.operations, &operation{at: at, parts: []part{p}, sdk: sdks[0]})
	}
}

func judgeSpare(t *testing.T, seed int) {
	s := drawSpareScenario(seed)
	e2e.VirtualAt(t, time.Date(2026, time.December, 1, 0, 10, seed%60, 0, time.UTC), func(t *testing.T) {
		r := newRun(t, s.scenario, time.Now().Add(20*time.Second), nil)
		r.line.StallFrom, r.line.StallTo = s.stallFrom, s.stallTo
		r.line.LimitsLogs = s.limitsLogs
		spare := fakeprovider.New(fakeprovider.Options{})
		line := &timeline.Timeline{Start: r.line.Start, Latency: s.latency, BlockTime: s.blockTime, Transactions: s.transactions}
		line.IsEthereum = s.blockTime == 12*time.Second
		r.line.IsEthereum = line.IsEthereum
		// The spare refuses nothing, like a plan that is far larger than the traffic.
		rig.Must(t, errors.Join(spare.Subscribe(false, s.preset), spare.Follow(s.provider, line)))
		j := &judge{run: r, prices: map[string]timeline.Units{}}
		s.setting = fmt.Sprintf(spareAccounts, e2e.NewServer(t, spare.Handler()).URL, j.spareThroughput())
		c := r.startProxy(t, s.layout)
		var traffic sync.WaitGroup
		r.start(&traffic, 0)
		s.spendMonth(r)
		traffic.Wait()
		r.collectCharges()
		r.snapshots = append(r.snapshots, r.readStatus(c))
		j.charges = append(j.charges, line.Charges()...)
		if *trace {
			printTrace(nil, r)
		}
		j.checkContent()
		j.checkWrites()
		j.checkMined()
		j.checkSpareIsLevel()
		report(t, s.scenario, j.findings)
		if problems := s.check(r); problems != nil {
			t.Errorf("%d findings, first %s\nseed %d is %s, stall %v..%v, limits logs %v, spent at %v, %v",
				len(problems), problems[0], seed, s.layout, s.stallFrom, s.stallTo, s.limitsLogs, s.spentAt, s.scenario)
		}
	})
}

// check demands that no read is further behind than the bound, and that none fails. It judges every
// attempt, so a client's retries hide nothing. A missing block counts as being behind.
func (s *spareScenario) check(r *run) (problems []string) {
	for _, a := range slices.Concat(r.attempts...) {
		mayBeBehind := a.end >= s.stallFrom && a.sent < min(s.stallFrom+s.staleBound(), s.stallTo)
		for k, o := range a.parts {
			lacksBlock := a.status == 200 && mayBeBehind && a.op.parts[k].resource == "" && o.code != -32600
			switch {
			case a.op.hasWrite():
			case !o.served && !lacksBlock && (!s.metHang(r, a) || s.mustAvoidHang(r, a)):
				problems = append(problems, fmt.Sprintf("spare/failed: %v at %v..%v got %s %s", a.op, a.sent, a.end, a.result(k), a.detail))
			case o.served && a.op.parts[k].resource != "" && a.sent-o.stamp > s.staleBound():
				problems = append(problems, fmt.Sprintf("spare/behind: %v at %v by %v", a.op, a.sent, a.sent-o.stamp))
			}
		}
	}
	return problems
}

// metHang reports whether the hung upstream got the attempt, or a simultaneous one with an equal call.
func (s *spareScenario) metHang(r *run, a *attempt) bool {
	return slices.ContainsFunc(slices.Concat(r.attempts...), func(sent *attempt) bool {
		hung := slices.ContainsFunc(r.chargesByID[sent.id], func(c timeline.Charge) bool { return c.End-c.At >= hang })
		return hung && sent.sent <= a.end && a.sent <= sent.end && slices.ContainsFunc(sent.op.parts, func(p part) bool {
			return slices.Contains(a.op.parts, p)
		})
	})
}
