//go:build scorecard

package scorecard

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/scripted"
	"apiproxy.internal/loadtest/internal/seeded"
)

// fleetRun is the callers of one workload on one number of nodes.
type fleetRun struct {
	workload
	site     *site
	provider *provider
	began    time.Time
	callers  sync.WaitGroup
	// Only the workload's own goroutine uses these counters.
	streams, scheduled int

	mu                sync.Mutex
	refused, wentBack int
	latencies, ages   []time.Duration
}

func playWorkload(t *testing.T, w workload, nodes int) figures {
	// The nodes' shares come to rest before the traffic begins.
	r := &fleetRun{workload: w, provider: newProvider(w), began: time.Now().Add(20 * time.Second)}
	r.site = startSite(t, nodes, w.config(t, e2e.NewServer(t, scripted.Upstream(t, r.provider.respond)).URL))
	time.Sleep(time.Until(r.began)) // virtual
	w.play(r)
	r.callers.Wait()
	slices.Sort(r.latencies)
	return figures{
		"bill":        float64(r.provider.bill.Load()),
		"failed":      float64(r.provider.failed.Load()),
		"refused":     float64(r.refused),
		"went_back":   float64(r.wentBack),
		"mean_age_ms": meanMilliseconds(r.ages),
		"mean_ms":     meanMilliseconds(r.latencies),
		"p99_ms":      float64(r.latencies[len(r.latencies)*99/100] / ms),
		"requests":    float64(len(r.latencies)),
	}
}

func meanMilliseconds(values []time.Duration) float64 {
	var sum time.Duration
	for _, v := range values {
		sum += v
	}
	return float64(sum/ms) / float64(max(len(values), 1))
}

func sleep(seconds float64) {
	time.Sleep(time.Duration(seconds * float64(time.Second))) // virtual
}

// dice returns the next stream of random numbers.
func (r *fleetRun) dice() seeded.Dice {
	r.streams++
	return seeded.NewDice(*seed, r.streams)
}

// at runs a caller at a second of the workload, unless that is outside its length.
func (r *fleetRun) at(second float64, caller func()) {
	if second < 0 || second >= r.seconds {
		return
	}
	// A nanosecond apart, simultaneous callers start in the same order in each run.
	r.scheduled++
	start := r.began.Add(time.Duration(second*float64(time.Second)) + time.Duration(r.scheduled))
	r.callers.Add(1)
	time.AfterFunc(time.Until(start), func() {
		defer r.callers.Done()
		caller()
	})
}

// send returns the body if the request was served.
func (r *fleetRun) send(method, target, body string, header ...string) []byte {
	began := time.Now()
	url := r.site.nextURL() + target
	response, err := r.site.cluster.Client.Try(method, url, body, header...)
	if *trace {
		fmt.Printf("%s at %v: %s %s: %d after %v %.300q\n", r.name, began.Sub(r.began), url, body, response.Status, time.Since(began), response.Body)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latencies = append(r.latencies, time.Since(began))
	if err != nil || response.Status != http.StatusOK || strings.Contains(response.Body, `"code":429`) {
		r.refused++
		return nil
	}
	return []byte(response.Body)
}

// view has the newest version of each item that one caller has received.
type view map[string]int64

// watch is called before a request. The function that it returns takes the versions in the response,
// and counts the response if one is older than the caller had before the request.
func (r *fleetRun) watch(v view) func(received view) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := maps.Clone(v)
	return func(received view) {
		r.mu.Lock()
		defer r.mu.Unlock()
		wentBack := false
		for name, version := range received {
			wentBack = wentBack || version < before[name]
			v[name] = max(v[name], version)
		}
		if wentBack {
			r.wentBack++
		}
	}
}

// get records the versions and the age of a response of CoinGecko or Zerion.
func (r *fleetRun) get(v view, target string, header ...string) {
	record := r.watch(v)
	var items map[string]struct{ Version, Read int64 }
	if err := json.Unmarshal(r.send("GET", target, "", header...), &items); err != nil {
		return
	}
	received := view{}
	var age time.Duration
	for id, item := range items {
		received[id] = item.Version
		age = max(age, time.Since(time.UnixMilli(item.Read)))
	}
	record(received)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ages = append(r.ages, age)
}

// call records and returns the block of a JSON-RPC result. It returns 0 if there is none.
func (r *fleetRun) call(v view, method, params string, header ...string) int64 {
	record := r.watch(v)
	var response struct{ Result any }
	if err := json.Unmarshal(r.send("POST", "/alchemy", rpcRequest(1, method, params), header...), &response); err != nil {
		return 0
	}
	if list, ok := response.Result.([]any); ok && len(list) > 0 {
		response.Result = list[0]
	}
	block := r.provider.blockNumber(response.Result)
	if block > 0 {
		record(view{"block": block})
	}
	return block
}
