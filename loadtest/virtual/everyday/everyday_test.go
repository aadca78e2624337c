// Package everyday checks that nothing happens to a user who does nothing wrong. A seed draws one of
// the shipped configurations, traffic that stays within half of every limit, and the routine work
// of an operator. They run in virtual time. judge_test.go has the rules, and outage_test.go the only
// excuses. A new task of an operator belongs in operator_test.go.
package everyday

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/seeded"
)

// quickSeeds is the default number of seeds. Each takes about five seconds.
const quickSeeds = 2

var (
	seeds    = seeded.Flags(quickSeeds)
	days     = flag.Int("days", 1, "how many nights, each with its morning")
	night    = flag.Duration("night", 2*time.Minute, "the length of a night")
	actions  = flag.Int("actions", 3, "how many tasks the operator has in a morning")
	only     = flag.String("only", "", "the operator does only this, such as \"roll out\"")
	shipment = flag.String("deployment", "", "run only this deployment, such as compose/free")
	nodes    = flag.Int("nodes", 0, "begin with this many nodes; 0 is the deployment's number")
	down     = flag.Duration("down", 0, "how long a restart of the controller takes; 0 draws it")
	profiles = flag.String("profiles", "", "a directory for a profile of goroutines and heap after each night")
	trace    = flag.Bool("trace", false, "print the history of seeds that pass too")
)

func TestMain(m *testing.M) { e2e.Main(m) }

func TestSeeds(t *testing.T) {
	all := deployments(t)
	if *shipment != "" {
		all = slices.DeleteFunc(all, func(d deployment) bool { return d.name != *shipment })
	}
	if len(all) == 0 {
		t.Fatalf("-deployment is %q; use init, or compose or kubernetes with /none, /free or /mixed", *shipment)
	}
	seeds.Run(t, func(t *testing.T, seed int) { play(t, draw(seed, all)) })
}

// Consecutive seeds draw the deployments in turn, so these complete the default seeds of TestSeeds.
func TestRemainingDeployments(t *testing.T) {
	e2e.Slow(t)
	all := deployments(t)
	for seed := quickSeeds + 1; seed <= len(all); seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) { play(t, draw(seed, all)) })
	}
}

// story holds the draws that a seed makes before the run.
type story struct {
	deployment
	seed    int
	start   time.Time
	clients int
	// quiet and busy are the requests a second of each client for a popular price.
	quiet, busy float64
	// sticky clients stay with one node while it is in service, as behind a Kubernetes Service.
	sticky bool
	// silent nights have no request at all, so that the nodes become idle.
	silent bool
}

func (s story) String() string {
	return fmt.Sprintf("%s from %s, %d clients at %g/s and %g/s, sticky %v, silent %v",
		s.name, s.start.Format(time.DateTime), s.clients, s.quiet, s.busy, s.sticky, s.silent)
}

func draw(seed int, all []deployment) story {
	d := seeded.NewDice(seed, 0)
	s := story{deployment: all[seed%len(all)], seed: seed, clients: 1 + d.IntN(3), quiet: seeded.Pick(d, 0, 1, 7.0), busy: seeded.Pick(d, 5, 15, 40.0)}
	s.sticky = s.kind == kubernetes && d.OneIn(2)
	if s.kind == oneProcess {
		s.clients = 1
	}
	// Each run crosses midnight, and some the end of a month.
	midnight := time.Date(2027, time.January, seeded.Pick(d, 1, 1, 12, 12, 31), 0, 0, 0, 0, time.UTC)
	length := time.Duration(*days) * (*night + time.Duration(*actions+1)*calm)
	s.start = midnight.Add(-d.UpTo(length))
	s.silent = s.quiet == 0 && d.IntN(3) > 0
	return s
}
