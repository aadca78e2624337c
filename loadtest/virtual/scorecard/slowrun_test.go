//go:build scorecard

package scorecard

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

const (
	slowConfig = "../../../deploy/k8s/base/config.yaml"
	// The fault begins after slowWarmUp seconds of traffic, and lasts for longer than any bucket.
	slowWarmUp, slowLength = 5, 35
)

// slowRun is one cell while it is played.
type slowRun struct {
	slowCell
	site *site

	mu       sync.Mutex
	arrivals map[string][]time.Time // by provider
	counts   figures
}

func (c slowCell) play(t *testing.T) figures {
	r := &slowRun{slowCell: c, arrivals: map[string][]time.Time{}, counts: figures{}}
	r.site = startSite(t, c.nodes, c.config(t, e2e.NewServer(t, r).URL))
	sleep(3)
	var traffic sync.WaitGroup
	for i, provider := range slowProviders {
		traffic.Go(func() { r.sendAll(provider, mixes[c.mix][i].rate) })
	}
	sleep(slowWarmUp)
	r.disturb(time.Now().Add(slowLength * time.Second))
	traffic.Wait()
	r.delayLinks(c.nodes, 2*e2e.LinkDelay)
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, provider := range slowProviders {
		r.counts["over_limit"] += mixes[c.mix][i].excess(r.arrivals[provider])
	}
	return r.counts
}

// config is the shipped Kubernetes file, with the mix's plans and a mock for all upstreams.
func (c slowCell) config(t *testing.T, upstream string) string {
	text, err := os.ReadFile(slowConfig)
	rig.Must(t, err)
	if len(presetLine.FindAll(text, -1)) != strings.Count(string(text), "preset:") {
		t.Fatalf("a provider of %s would keep its real upstream; adapt presetLine", slowConfig)
	}
	return presetLine.ReplaceAllStringFunc(string(text), func(line string) string {
		name := presetLine.FindStringSubmatch(line)[1]
		return fmt.Sprintf("preset: %s\n    upstream: %s/%s", mixes[c.mix][slices.Index(slowProviders, name)].preset, upstream, name)
	})
}

// ServeHTTP is the upstream of all providers.
func (r *slowRun) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	io.Copy(io.Discard, q.Body)
	provider := strings.Split(q.URL.Path, "/")[1]
	r.mu.Lock()
	r.arrivals[provider] = append(r.arrivals[provider], time.Now())
	r.mu.Unlock()
	sleep(0.05)
	w.Header().Set("Content-Type", "application/json")
	io.WriteString(w, `{"jsonrpc":"2.0","id":1,"result":"0x1"}`)
}

// sendAll sends a provider's requests to the nodes in turn.
func (r *slowRun) sendAll(provider string, rate float64) {
	random := rand.New(rand.NewPCG(uint64(*seed), uint64(len(provider))))
	began := time.Now()
	var requests sync.WaitGroup
	for i := range int(rate * (slowWarmUp + slowLength)) {
		sleep((float64(i)+random.Float64())/rate - time.Since(began).Seconds())
		requests.Go(func() { r.send(provider, i) })
	}
	requests.Wait()
}

func (r *slowRun) send(provider string, i int) {
	r.site.mu.Lock()
	url := r.site.urls[i%r.nodes] + "/" + provider
	r.site.mu.Unlock()
	method, body := http.MethodGet, ""
	switch provider {
	case "zerion":
		url += fmt.Sprintf("/v1/wallets/0x%040x/portfolio", i)
	case "coingecko":
		url += fmt.Sprint("/api/v3/coins/c", i)
	default:
		method, body = http.MethodPost, fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":"eth_getTransactionCount","params":["0x%040x","pending"]}`, i)
	}
	response, _ := r.site.cluster.Client.Try(method, url, body, "Content-Type", "application/json")
	if *trace {
		fmt.Println(r.name(), time.Now().Format("04:05.000"), url, response.Status, response.Body)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts["requests"]++
	if response.Status != http.StatusOK {
		r.counts[provider]++
	}
}

func (r *slowRun) delayLinks(nodes int, roundTrip time.Duration) {
	for i := range nodes {
		r.site.cluster.Link(i).Delay(max(roundTrip/2, e2e.LinkDelay))
	}
}

// disturb applies the fault. Stalls and the wait for a new node last until end.
func (r *slowRun) disturb(end time.Time) {
	c, f := r.site.cluster, r.fault
	switch {
	case f.dead:
		c.CrashController()
	case f.oneNode:
		r.delayLinks(1, f.roundTrip)
	case f.store > 0:
		c.StoreLink().Delay(f.store / 2)
	default:
		r.delayLinks(r.nodes, f.roundTrip)
	}
	for f.stall > 0 && time.Now().Before(end) {
		c.StallController()
		sleep(f.stall.Seconds())
		c.ResumeController()
		sleep(0.2)
	}
	if f.joins {
		sleep(3)
		c.Link(r.nodes).Delay(max(f.roundTrip/2, e2e.LinkDelay))
		r.join(end)
	}
}

func (r *slowRun) join(end time.Time) {
	c := r.site.cluster
	rig.Must(r.site.t, c.AddNode())
	for url := c.URL(r.nodes); time.Now().Before(end); sleep(0.25) {
		if c.Client.Get(url+"/ready").Status == http.StatusOK {
			r.site.mu.Lock()
			r.site.urls[0] = url
			r.site.mu.Unlock()
			return
		}
	}
}

// excess counts the arrivals that the provider's bucket could not pay for.
func (d demand) excess(arrivals []time.Time) (count float64) {
	level, last := d.burst, time.Time{}
	for _, at := range arrivals {
		level, last = min(level+at.Sub(last).Seconds()*d.perSecond, d.burst), at
		if level < 0.99 {
			count++
		} else {
			level--
		}
	}
	return count
}
