package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit/porttest"
)

const (
	mixedCalls    = 1000
	parallelCalls = 16
	// The caller named tight asks each provider for about twice this budget. That of ample is never reached.
	tightBudget, ampleBudget = 40_000, 20_000_000
)

var modelProviders = []string{"openai", "anthropic", "gemini"}

func randomCalls() (calls []*modelCall) {
	random := rand.New(rand.NewPCG(4, 1))
	photo := make([]byte, 3<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(photo)
	for number := range mixedCalls {
		vocabulary := vocabularies[random.IntN(len(vocabularies))]
		c := &modelCall{
			budgetKey:   budgetKey{[]string{"tight", "ample", "ample"}[random.IntN(3)], modelProviders[random.IntN(3)]},
			number:      number,
			ending:      []ending{plain, plain, plain, streamed, streamed, streamed, stopped, stopped, errorEvent}[random.IntN(9)],
			maxTokens:   []int{500, 1024, 4096, 4096}[random.IntN(4)],
			asResponses: random.IntN(3) == 0,
			prompt:      randomTokens(random, vocabulary, 5+random.IntN(800)),
			output:      randomTokens(random, vocabulary, 1+random.IntN(400)),
		}
		if c.provider == "openai" && !c.asResponses && random.IntN(2) == 0 {
			c.ending = noUsage
		}
		if c.ending != plain && random.IntN(4) == 0 { // The SDK of Anthropic allows so many only in a stream.
			c.maxTokens = 64_000
		}
		if random.IntN(8) == 0 { // Tokens follow the pixels, which the bytes do not tell.
			c.picture, c.pixelTokens = photo[:20_000+random.IntN(200_000)], []int{258, 765, 1105, 1600}[random.IntN(4)]
			if random.IntN(20) == 0 {
				c.picture = photo
			}
		}
		calls = append(calls, c)
	}
	return calls
}

// mixedRun is the calls of the mix against one deployment.
type mixedRun struct {
	billingMock
	t       *testing.T
	cluster *rig.Cluster
	// controlURL is that of the controller's API.
	controlURL string
	tokens     map[string]string
	transport  http.Transport

	// These are guarded by the mutex of the billingMock. An estimate includes max_tokens, so a call
	// is underestimated by no more than its input.
	inputInFlight, mostInputInFlight map[budgetKey]int
	refusedForThePeriod              map[budgetKey]int
}

func newMixedRun(t *testing.T, controllers, nodes int) *mixedRun {
	r := &mixedRun{
		calls: randomCalls(), bills: map[budgetKey]int{}, t: t, tokens: map[string]string{},
		inputInFlight: map[budgetKey]int{}, mostInputInFlight: map[budgetKey]int{}, refusedForThePeriod: map[budgetKey]int{},
	}
	r.transport.MaxIdleConnsPerHost = parallelCalls
	t.Cleanup(r.transport.CloseIdleConnections)
	upstream, o := serve(t, &r.billingMock), rig.Options{}
	seed := "rate_limit: {}\nproxy: {unknown_callers: refuse, max_body_size: 32MiB}\nproviders:\n"
	for _, name := range modelProviders {
		seed += fmt.Sprintf("  %s: {preset: %[1]s, upstream: %q}\n", name, upstream)
		o.NodeEnv = append(o.NodeEnv, strings.ToUpper(name)+"_API_KEY="+providerKey)
	}
	seed += "callers:\n"
	for name, limit := range map[string]int{"tight": tightBudget, "ample": ampleBudget} {
		r.tokens[name] = config.GenerateToken()
		seed += fmt.Sprintf("  %s: {tokens: [{sha256: %q}], allow_unpriced: true, budgets: {openai: %[3]s, anthropic: %[3]s, gemini: %[3]s}}\n",
			name, config.HashedToken("", r.tokens[name]).SHA256, fmt.Sprintf("{all: {limit: %d, per: 8000h}}", limit))
	}
	o.Seed = []byte(seed)
	r.cluster = rig.NewForTest(t, o, controllers, nodes)
	return r
}

// observer sees each response to a call, also those that the SDK retries.
type observer struct {
	run  *mixedRun
	call *modelCall
}

func (o observer) RoundTrip(request *http.Request) (*http.Response, error) {
	r, c := o.run, o.call
	response, err := r.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	c.requestIDs = append(c.requestIDs, response.Header.Get("X-Proxy-Request-ID"))
	wait, _ := strconv.Atoi(response.Header.Get("Retry-After"))
	if wait > 60 {
		r.refusedForThePeriod[c.budgetKey]++
		first := r.refusedForThePeriod[c.budgetKey] == 1 // The bill only grows.
		if first && (c.caller != "tight" || r.bills[c.budgetKey] <= tightBudget*3/4) {
			r.t.Errorf("call %d of %v is refused until the period ends, after a bill of %d", c.number, c.budgetKey, r.bills[c.budgetKey])
		}
	}
	return response, nil
}

func (r *mixedRun) addInFlight(key budgetKey, input int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inputInFlight[key] += input
	r.mostInputInFlight[key] = max(r.mostInputInFlight[key], r.inputInFlight[key])
}

func (r *mixedRun) send(c *modelCall) {
	r.addInFlight(c.budgetKey, c.input())
	defer r.addInFlight(c.budgetKey, -c.input())
	ctx, cancel := context.WithTimeout(r.t.Context(), rig.Patience)
	defer cancel()
	node := r.cluster.Nodes[c.number%len(r.cluster.Nodes)]
	text, err := c.send(ctx, connection{node.URL() + "/" + c.provider + "/", r.tokens[c.caller], &http.Client{Transport: observer{r, c}}})
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.billed > 0 && (err != nil || text != strings.Join(c.output, "")) {
		r.t.Errorf("call %d was billed, but its caller got %.40q, %v", c.number, text, err)
	}
}

// sendAll makes the calls from one number up to another, and waits for them. before runs ahead of each.
func (r *mixedRun) sendAll(from, to int, before func(number int)) {
	var running sync.WaitGroup
	defer running.Wait()
	places := make(chan struct{}, parallelCalls)
	for _, c := range r.calls[from:to] {
		places <- struct{}{}
		before(c.number)
		running.Go(func() {
			r.send(c)
			<-places
		})
	}
}

// charges waits until the access logs have all requests so far, and returns the units of each call.
func (r *mixedRun) charges() (byCall []float64) {
	e2e.Eventually(r.t, "all requests are logged", func() bool {
		units := r.loggedUnits()
		byCall = make([]float64, len(r.calls))
		for _, c := range r.calls {
			for _, id := range c.requestIDs {
				charged, logged := units[id]
				if !logged {
					return false
				}
				byCall[c.number] += charged
			}
		}
		return true
	}, nil)
	return byCall
}

func (r *mixedRun) loggedUnits() map[string]float64 {
	units := map[string]float64{}
	for _, pattern := range []string{"*-logs/access.log", "*-logs/*/access.log"} {
		files, err := filepath.Glob(filepath.Join(r.cluster.Dir, pattern))
		check(r.t, err)
		for _, file := range files {
			text, err := os.ReadFile(file)
			check(r.t, err)
			for line := range strings.Lines(string(text)) {
				var entry struct {
					ID    string `json:"request_id"`
					Units float64
				}
				if json.Unmarshal([]byte(line), &entry) == nil { // The last line may be incomplete.
					units[entry.ID] = entry.Units
				}
			}
		}
	}
	return units
}

func isNear(got, want float64) bool { return math.Abs(got-want) <= want/10 }

// checkCharges compares what the nodes have charged with the mock's bill.
func (r *mixedRun) checkCharges() {
	t, charges := r.t, r.charges()
	r.mu.Lock()
	defer r.mu.Unlock()
	var charged, billed, estimated, billedOfEstimated float64
	largest, offered, served := 0, 0, 0
	for i, c := range r.calls {
		if (c.statesUsage() || c.ending == errorEvent) && charges[i] != float64(c.billed) {
			t.Errorf("call %d of %v is charged %v, and billed %d", i, c.budgetKey, charges[i], c.billed)
		}
		charged, billed, largest = charged+charges[i], billed+float64(c.billed), max(largest, c.billed)
		if !c.statesUsage() {
			estimated, billedOfEstimated = estimated+charges[i], billedOfEstimated+float64(c.billed)
		}
		if c.caller == "ample" && c.ending != errorEvent {
			offered++
			served += min(c.billed, 1)
		}
	}
	t.Logf("charged %.0f for a bill of %.0f, of which %.0f were estimated for %.0f; ample was served %d of %d times", charged, billed, estimated, billedOfEstimated, served, offered)
	if !isNear(charged, billed) || !isNear(estimated, billedOfEstimated) {
		t.Error("the charges are not within 10 % of the bill")
	}
	if served < offered*9/10 { // Nodes may refuse some while they have no leader.
		t.Error("a caller far from its budget was refused too often")
	}
	for _, provider := range modelProviders {
		key := budgetKey{"tight", provider}
		bound := tightBudget + largest + r.mostInputInFlight[key]
		t.Logf("%v was billed %d of at most %d, and refused %d times until the period ends", key, r.bills[key], bound, r.refusedForThePeriod[key])
		if r.bills[key] > bound || r.bills[key] <= tightBudget*3/4 {
			t.Errorf("%v was billed %d on a budget of %d, want more than three quarters and at most %d", key, r.bills[key], tightBudget, bound)
		}
	}
}

// checkBudgets compares what the controller shows as used with the mock's bill.
func (r *mixedRun) checkBudgets() {
	client, shown := e2e.NewClient(r.t), ""
	agree := func() bool {
		var page struct{ Budgets []status.Budget }
		check(r.t, json.Unmarshal([]byte(client.Get(r.controlURL+"/api/v1/budgets").Body), &page))
		r.mu.Lock()
		defer r.mu.Unlock()
		near := len(page.Budgets) == len(r.bills)
		shown = ""
		for _, b := range page.Budgets {
			w, bill := b.Windows[0], r.bills[budgetKey{b.Caller, b.Provider}]
			shown += fmt.Sprintf("\n%s at %s: billed %d, used %.0f, unaccounted %.0f", b.Caller, b.Provider, bill, w.Used, w.Unaccounted)
			near = near && isNear(w.Used, float64(bill))
		}
		return near
	}
	if !rig.Poll(r.t.Context(), 10*time.Second, 50*time.Millisecond, agree) {
		r.t.Error("the budgets are not within 10 % of the bill")
	}
	r.t.Log(shown)
}

func TestMixedCallsAreChargedAsBilled(t *testing.T) {
	t.Cleanup(rig.Clean)
	t.Run("three nodes", func(t *testing.T) {
		t.Parallel()
		r := newMixedRun(t, 1, 3)
		check(t, r.cluster.Start())
		check(t, r.cluster.AwaitNodes(t.Context(), 3))
		controller := r.cluster.Controllers[0]
		r.controlURL = controller.URL()
		r.sendAll(0, mixedCalls, func(number int) {
			switch number {
			case 200, 600:
				controller.Kill()
			case 220, 620:
				check(t, controller.Start())
				check(t, r.cluster.AwaitNodes(t.Context(), 3))
			}
		})
		r.checkCharges()
		r.checkBudgets()
	})
	// A kill of this controller also ends the node. It comes between calls, whose log lines it would lose.
	t.Run("one process", func(t *testing.T) {
		t.Parallel()
		bin, err := rig.CurrentBin("apiproxy.internal/loadtest/cmd/allinone")
		check(t, err)
		r, control := newMixedRun(t, 0, 1), porttest.Addr(t)
		r.controlURL = "http://" + control
		process, client := r.cluster.Nodes[0], e2e.NewClient(t)
		process.Program, process.OwnID = filepath.Join(bin, "allinone"), true
		process.Flags = []string{"--providers", "config", "--nodes", "1", "--control-listen", control}
		for _, part := range [][2]int{{0, 200}, {200, 600}, {600, mixedCalls}} {
			if process.Running() {
				r.charges()
				process.Kill()
			}
			check(t, process.Launch())
			client.Eventually("the node has its leases", func() bool {
				doc, err := (&rig.Server{Addr: control}).Status(t.Context())
				return err == nil && len(doc.Nodes) == 1 && doc.Nodes[0].State == status.Live && doc.Nodes[0].Mode == status.Leased
			})
			r.sendAll(part[0], part[1], func(int) {})
		}
		r.checkCharges()
		r.checkBudgets()
	})
}
