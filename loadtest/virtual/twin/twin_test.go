// Package twin judges the promise "never worse than calling the provider directly".
//
// A seed draws a preset, an application and the provider's troubles. The application runs twice in
// virtual time, against equal providers: once directly, and once through the proxy. Each of its
// operations has a fixed time, and only its retries depend on responses, so it has a twin in the
// other run. Data carries its time or block, and differs for each call and page. The provider logs
// the contents that it sends, and X-Correlation-Id ties each charge to an attempt.
//
// Some seeds add writes in batches, errors without an id, reloads within a second, a preset without
// a plan, a second account (accounts_test.go), a transaction manager, a client that gives up early, or
// per_user with a scanning user. Each such draw has a generator of its own.
//
// Each rule is stated at the method that checks it, and names its findings:
//
//   - service_test.go: lost, fewer, withheld, slower, promise
//   - bill_test.go: price, bill
//   - content_test.go: content, write
//   - data_test.go: old, backwards, behind
//   - manager_test.go: mined
//   - scanner_test.go: scanner
//   - status_test.go: status
//   - spare_test.go: spare, in a layout of its own, with the faults of failover_test.go
//
// rules_test.go and sabotage_test.go plant bad settings and faults, which the judge must find.
//
// An excuse says that a result is no fault. It must follow from the scenario or the provider's
// records, never from the proxy's own words.
//
// Retry pauses and scheduling vary between runs of a seed, and under overload chance decides who is
// served. So rules compare counts and bounds there, never single operations.
package twin

import (
	"flag"
	"maps"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/seeded"
)

var (
	seeds    = seeded.Flags(40)
	layout   = flag.String("layout", standalone, "standalone, run (one node with a controller), fleet (three nodes) or spare (two upstreams)")
	trace    = flag.Bool("trace", false, "print all requests, charges and changes of the status")
	shrinkTo = flag.String("shrink", "", "trace the smallest scenario that still has this finding, such as lost/503-circuit_breaker")
)

// The layouts say what stands between the application and the provider in the second run.
const (
	standalone = "standalone"
	controlled = "run"
	fleet      = "fleet"
	withSpare  = "spare"
	noProxy    = "none"
)

const ms = time.Millisecond

func TestMain(m *testing.M) { e2e.Main(m) }

func TestSeeds(t *testing.T) {
	if *layout == withSpare {
		seeds.Run(t, judgeSpare)
		return
	}
	if !slices.Contains([]string{standalone, controlled, fleet}, *layout) {
		t.Fatalf("-layout is %q; use standalone, run, fleet or spare", *layout)
	}
	judgeSeeds(t, *layout)
}

func TestSeedsOfCorrectedFaults(t *testing.T) {
	e2e.Slow(t)
	for name, seed := range map[string]int{
		"a method's route stays open although batches with it succeed": 380,
		"a pinned read is older than an earlier one":                   93170178,
		"a refused batch is told to wait for another account's month":  75,
		"a refused scanner hides other users' errors":                  263,
	} {
		t.Run(name, func(t *testing.T) {
			s := drawScenario(seed)
			report(t, s, play(t, s, standalone, false))
		})
	}
}

// Each of these seeds fails without the excuse that it names.
func TestSeedsOfExcuses(t *testing.T) {
	e2e.Slow(t)
	for name, row := range map[string]struct {
		seed      int
		hasBucket bool
	}{"leftOnlyBurst": {843, true}, "wasRefreshed": {160, true}, "hasGivenUp": {927, false}} {
		t.Run(name, func(t *testing.T) {
			s := drawWithAllClients(row.seed)
			s.hasBucket = row.hasBucket
			report(t, s, play(t, s, standalone, false))
		})
	}
}

func drawWithAllClients(seed int) *scenario {
	s := drawScenario(seed)
	s.addImpatientClient(seeded.NewDice(seed, impatientStream))
	s.drawScanner(seeded.NewDice(seed, 34))
	return s
}

// A second direct run, whose requests are up to 20 ms late, is as good as the first.
func TestJudgeAcceptsDirectCalls(t *testing.T) {
	e2e.Slow(t)
	judgeSeeds(t, noProxy)
}

func judgeSeeds(t *testing.T, layout string) {
	seedsByFinding := map[string][]int{}
	seeds.Run(t, func(t *testing.T, seed int) {
		s := drawWithAllClients(seed)
		if *shrinkTo != "" {
			shrink(t, s, layout)
		}
		for _, title := range report(t, s, play(t, s, layout, *trace || *shrinkTo != "")) {
			seedsByFinding[title] = append(seedsByFinding[title], seed)
		}
	})
	for _, title := range slices.Sorted(maps.Keys(seedsByFinding)) {
		list := seedsByFinding[title]
		t.Logf("%4d seeds %v: %s", len(list), list[:min(len(list), 8)], title)
	}
}

// report prints the first finding of each kind, and returns the titles of the kinds.
func report(t *testing.T, s *scenario, findings []finding) (titles []string) {
	for _, f := range findings {
		title := s.proxyPreset() + " " + f.name
		if slices.Contains(titles, title) {
			continue
		}
		titles = append(titles, title)
		t.Errorf("%s: %v", title, f)
	}
	if t.Failed() {
		t.Logf("seed %d is %v", s.seed, s)
	}
	return titles
}

// shrink drops operations, calls and troubles for as long as the finding stays.
func shrink(t *testing.T, s *scenario, layout string) {
	stays := func() bool {
		return slices.ContainsFunc(play(t, s, layout, false), func(f finding) bool { return f.name == *shrinkTo })
	}
	if !stays() {
		t.Fatalf("this run has no finding %s", *shrinkTo)
	}
	reduce(&s.operations, 1, stays)
	reduce(&s.troubles, 0, stays)
	reduce(&s.neighbours, 0, stays)
	for _, op := range s.operations {
		if op.isRPC() {
			reduce(&op.parts, 1, stays)
		}
	}
	reduce(&s.operations, 1, stays)
}

// reduce tries to delete ever smaller pieces of a list, and leaves at least so many elements.
func reduce[T any](list *[]T, least int, stays func() bool) {
	for size := len(*list); size > 0; size /= 2 {
		for from := len(*list) - size; from > -size; from -= size {
			before := *list
			*list = slices.Delete(slices.Clone(before), max(from, 0), from+size)
			if len(*list) < least || !stays() {
				*list = before
			}
		}
	}
}
