package spares

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// Zerion's plan allows three requests a second, and a request may wait for 5 s.

func (b *bench) startQueue(takes time.Duration, settings string, lines ...string) {
	b.first.takes(takes)
	b.startAlone(zerion+settings, lines...)
	pause(2 * sec) // The window becomes free.
}

func TestOverloadServesCallersThatGiveUp(t *testing.T) {
	for _, timeout := range []time.Duration{2 * sec, 5 * sec} {
		run(t, timeout.String(), 1, func(t *testing.T, b *bench) {
			b.startQueue(400*ms, "")
			responses := every(200*ms, 200, b.waiting(timeout).portfolio)
			b.wantAtLeast(100, responses)
			pause(3 * sec)
			b.wantRemedy("Lower max_wait")
			served, logged := 200-len(unserved(responses)), strings.Count(b.Log("node-1", "access.log"), `"status":200`)
			if logged < served || logged > served+3 { // A caller can leave while its response is on the way.
				t.Errorf("%d were served, and %d are logged so", served, logged)
			}
		})
	}
	run(t, "with stale copies", 1, func(_ *testing.T, b *bench) {
		b.startQueue(400*ms, ", cache_ttl: 40s")
		every(350*ms, 100, b.waiting(patient).portfolio)
		pause(25 * sec)
		b.wantAtLeast(75, every(sec/6, 100, b.waiting(2*sec).portfolio))
	})
}

func TestRefusalAfterDemotionSaysWhy(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.startQueue(400*ms, "")
		var job []response
		together(
			func() { every(200*ms, 100, b.waiting(5*sec).portfolio) },
			func() { pause(20 * sec); job = every(107*ms, 200, b.waiting(patient).positions) },
		)
		if !slices.ContainsFunc(job, func(r response) bool { return r.Status == 429 && strings.Contains(r.Body, "newer requests went first") }) {
			t.Errorf("none of %d refusals says why", len(unserved(job)))
		}
	})
}

func TestPatientCallersAreServedInOrder(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.startQueue(400*ms, "")
		b.wantAtLeast(85, every(sec/6, 150, b.waiting(patient).portfolio))
		if !slices.IsSortedFunc(b.first.received(), func(a, b call) int { return strings.Compare(a.path, b.path) }) {
			t.Error("a request was overtaken")
		}
	})
}

func TestImpatientPageCostsOthersNothing(t *testing.T) {
	page := func(b *bench, perSecond, seconds int) func() {
		return func() { every(sec/time.Duration(perSecond), perSecond*seconds, b.waiting(2*sec).portfolio) }
	}
	run(t, "a named job", 1, func(_ *testing.T, b *bench) {
		machine := b.newMachine("job")
		b.startQueue(400*ms, "", fmt.Sprintf("callers: {job: {addresses: [%s/32]}}", machine.Host.IP()))
		together(page(b, 6, 25), func() {
			pause(15 * sec)
			b.wantServed(atOnce(6, b.waiting(patient).from(machine).positions)...)
		})
	})
	run(t, "a job of the same name", 1, func(_ *testing.T, b *bench) {
		b.startQueue(400*ms, "")
		together(page(b, 4, 45), func() {
			pause(12 * sec)
			b.wantServed(withWorkers(3, 40, b.waiting(patient).positions)...)
		})
	})
	run(t, "a burst right afterwards", 1, func(_ *testing.T, b *bench) {
		b.startQueue(600*ms, ", max_wait: 60s")
		together(page(b, 5, 10), func() {
			pause(10500 * ms)
			b.wantServed(atOnce(60, b.waiting(90*sec).positions)...)
		})
	})
	run(t, "transactions", 1, func(_ *testing.T, b *bench) {
		b.first.takes(300 * ms)
		b.startAlone(alchemyFree)
		together(func() {
			every(sec/18, 18*55, func(i int) response { return b.waiting(2 * sec).call(about("eth_call", i)) })
		}, func() {
			pause(22 * sec)
			b.wantServed(every(3300*ms, 10, b.waiting(10*sec).transaction)...)
		})
	})
	run(t, "other addresses, while it waits for per_ip", 1, func(_ *testing.T, b *bench) {
		b.startQueue(sec, "", "rate_limit: {per_ip: {rate: 1, burst: 2, max_wait: 5s}}")
		var machines []*e2e.Client
		for i := range 9 {
			machines = append(machines, b.newMachine(fmt.Sprint("app", i)))
		}
		together(page(b, 2, 40), func() {
			for round := range 3 {
				pause(8 * sec)
				b.wantServed(atOnce(9, func(i int) response { return b.waiting(patient).from(machines[i]).positions(9*round + i) })...)
			}
		})
	})
}

func TestClosedPagesCostTheNextNothing(t *testing.T) {
	for _, row := range []struct {
		takes              time.Duration
		pages, reads, last int
	}{{400 * ms, 1, 9, 12}, {800 * ms, 4, 8, 8}} {
		run(t, fmt.Sprint(row.pages), 1, func(_ *testing.T, b *bench) {
			b.startQueue(row.takes, "")
			for page := range row.pages {
				atOnce(row.reads, func(i int) response { return b.waiting(2200 * ms).portfolio(100*page + i) })
			}
			b.wantServed(atOnce(row.last, b.waiting(10*sec).positions)...)
		})
	}
}

func TestJobLosesOnlyItsSlowReads(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		takes := b.first.takes(300 * ms)
		b.startAlone(zerion)
		time.AfterFunc(10*sec, func() { takes(7 * sec) })
		time.AfterFunc(15*sec, func() { takes(300 * ms) })
		b.wantAtLeast(118, withWorkers(12, 130, b.waiting(10*sec).portfolio))
	})
}

func TestReadLeavesTheQueueOnlyForACopyThatItGets(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.first.takes(600 * ms)
		b.Cluster = e2e.Start(t, 1, fmt.Sprintf(`proxy: {cache_size: 1MiB, serve_stale_when_limited: false}
providers: {api: {%s, max_wait: 60s, upstream: %q}}`, zerion, b.first.url))
		every(sec/2, 30, b.waiting(patient).positions)
		pause(55 * sec)
		together(func() { every(sec/5, 60, b.waiting(2*sec).portfolio) }, func() {
			pause(12 * sec)
			b.wantFresh(atOnce(30, b.waiting(patient).positions)...)
		})
	})
}

func TestTooManyRequestsForMaxConcurrent(t *testing.T) {
	prompts := func(c caller) func(int) response {
		return func(i int) response { return c.request("POST", "/v1/chat/completions", fmt.Sprintf(`{"seed":%d}`, i)) }
	}
	start := func(b *bench, lines ...string) {
		b.first.takes(sec)
		b.startAlone("auth: {type: none}, max_concurrent: 4", lines...)
	}
	run(t, "impatient POSTs", 1, func(_ *testing.T, b *bench) {
		start(b)
		b.wantAtLeast(200, every(sec/6, 360, prompts(b.waiting(5*sec))))
	})
	run(t, "patient POSTs beside lost reads", 1, func(_ *testing.T, b *bench) {
		start(b)
		together(func() { every(sec/6, 360, b.waiting(5*sec).portfolio) }, func() {
			pause(25 * sec)
			b.wantServed(every(1010*ms, 30, prompts(b.waiting(patient)))...)
		})
	})
	run(t, "patient POSTs with a name of their own", 1, func(_ *testing.T, b *bench) {
		machine := b.newMachine("job")
		start(b, fmt.Sprintf("callers: {job: {addresses: [%s/32]}}", machine.Host.IP()))
		together(func() { every(sec/6, 360, prompts(b.waiting(5*sec))) }, func() {
			pause(25 * sec)
			b.wantServed(every(1010*ms, 30, prompts(b.waiting(patient).from(machine)))...)
		})
	})
}
