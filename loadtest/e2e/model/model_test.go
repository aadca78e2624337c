//go:build linux

package model

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

// quickSeeds is how many consecutive seeds share one shuffled list of all events and actions.
func quickSeeds() int {
	if *olderNode != "" {
		return 2
	}
	return 4
}

// step is an event and what an operator does before and during it.
type step struct {
	event
	before, during action
}

func shuffled[T any](r *rand.Rand, all []T) []T {
	all = slices.Clone(all)
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// round has every event once, and every action at least once.
func round(r *rand.Rand) (steps []step) {
	before, during := shuffled(r, actions), shuffled(r, actions)
	for i, e := range shuffled(r, events) {
		steps = append(steps, step{e, before[i%len(before)], during[i%len(during)]})
	}
	return steps
}

func plan(seed uint64, long bool) []step {
	if long {
		r := rand.New(rand.NewPCG(seed, 1))
		return slices.Concat(round(r), round(r), round(r))
	}
	count := uint64(quickSeeds())
	all, part := round(rand.New(rand.NewPCG(seed/count, 2))), int(seed%count)
	if *olderNode != "" { // Events among three controllers take longest, and differ little for a node.
		all = slices.DeleteFunc(all, func(s step) bool { return s.controllers == 3 || s.name == grow })
	}
	return all[part*len(all)/quickSeeds() : (part+1)*len(all)/quickSeeds()]
}

func TestQuickSeedsCoverEverything(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(quickSeeds()) {
		for _, s := range plan(seed, false) {
			seen[s.name], seen[s.before.name] = true, true
		}
	}
	if want := len(events) + len(actions); len(seen) != want {
		t.Errorf("%d of %d events and actions: %v", len(seen), want, seen)
	}
}

func TestModel(t *testing.T) {
	e2e.Slow(t)
	t.Parallel()
	first, count, long := uint64(0), quickSeeds(), os.Getenv("APIPROXY_LONG") != ""
	if long {
		first, count = uint64(rand.Uint32()), 1
	}
	if text := os.Getenv("APIPROXY_MODEL_SEED"); text != "" {
		seed, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			t.Fatalf("APIPROXY_MODEL_SEED: %v", err)
		}
		first, count = seed, 1
	}
	e2e.Together(count, func(i int) { // runs mostly wait, so all go at once however few cores there are
		seed := first + uint64(i)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { newRun(t, seed).play(plan(seed, long)) })
	})
}

// run is a deployment under load, and the model of it.
type run struct {
	*deployment
	state
	seed   uint64
	random *rand.Rand
	oracle *oracle
	steps  []string
	load   sync.RWMutex // each request of the load holds it for reading

	crashed bool           // since the last judgement
	lost    map[string]int // units that crashes have cost, by provider, and of job
	gone    map[string]int // of those, what was lost before any process was frozen
	thawed  bool
}

func newRun(t *testing.T, seed uint64) *run {
	r := &run{seed: seed, random: rand.New(rand.NewPCG(seed, 3)), lost: map[string]int{}}
	r.settings = settings{rate: 10, budget: 20}
	r.oracle = newOracle(t, r.settings)
	env := []string{"GUEST=" + tokenOf("x")}
	for _, key := range keys {
		env = append(env, key+"="+secretPrefix+key)
	}
	r.deployment = newDeployment(t, *currentBin, r.document(r.oracle.url), env)
	for _, n := range r.nodes[:olderNodes] {
		n.Program = *olderNode
	}
	return r
}

func (r *run) note(format string, args ...any) {
	r.steps = append(r.steps, time.Now().UTC().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
}

func (r *run) play(steps []step) {
	defer func() {
		r.t.Logf("steps of APIPROXY_MODEL_SEED=%d APIPROXY_LONG=%s:\n%s", r.seed, os.Getenv("APIPROXY_LONG"), strings.Join(r.steps, "\n"))
	}()
	if slices.ContainsFunc(steps, func(s step) bool { return s.name == fullDisk }) {
		for _, c := range r.controllers {
			mountDisk(r.t, c.Dir)
		}
	}
	r.start(max(steps[0].controllers, 1), 3)
	for _, n := range r.nodes {
		traffic := r.call(n)
		r.t.Cleanup(func() { traffic.Stop() })
	}
	r.t.Cleanup(r.cluster.Close) // It runs first, because a request may wait for a frozen node.
	r.disableKey()               // so that every event has a command to lose
	r.disableGuest()
	r.judge()
	for _, s := range steps {
		r.resize(s.controllers)
		r.act(s.before)
		r.judge()
		r.note("EVENT %s (%d controllers)", s.name, r.size)
		r.crashed = s.crash
		s.do(r, func() { r.act(s.during) })
		r.judge()
	}
}

func (r *run) act(a action) {
	r.note("%s", a.name)
	a.do(r)
}

func (r *run) request(n *server, provider string) (e2e.Answer, error) {
	return r.requestAs(app, n, provider)
}

func (r *run) requestAs(caller string, n *server, provider string) (e2e.Answer, error) {
	url := fmt.Sprintf("http://%s/%s/test?node=%s&caller=%s&began=%d", n.Addr, provider, n.Name, caller, time.Now().UnixNano())
	url += "&proxy_token=" + tokenOf(caller)
	return r.http.Try("GET", url, "")
}

// call sends load to a node's address until the test ends, whether or not the node runs.
func (r *run) call(n *server) *rig.Traffic {
	const interval = 100 * time.Millisecond
	return rig.Load{Schedule: rig.Every(interval, 1), MaxOpen: 1, MaxDelay: interval, Send: func(rig.Request) rig.Response {
		r.load.RLock()
		defer r.load.RUnlock()
		for _, p := range providers() {
			_, _ = r.request(n, p)
		}
		for _, guest := range guests {
			_, _ = r.requestAs(guest, n, keyed)
		}
		_, _ = r.requestAs(job, n, keyed)
		return rig.Response{} // The oracle judges what arrives.
	}}.Start(r.t.Context())
}
