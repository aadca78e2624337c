package status

import (
	"slices"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
	"apiproxy.internal/shared/wire/latency"
)

func member(id, state string, s *wire.Stats) Member {
	return Member{Node{ID: id, State: state}, s}
}

func histogram(latencies ...time.Duration) latency.Snapshot {
	var h latency.Histogram
	for _, l := range latencies {
		h.Observe(l)
	}
	return h.Snapshot()
}

func TestSums(t *testing.T) {
	const ms = time.Millisecond
	stats := func(passed float64, p wire.ProviderStats) *wire.Stats {
		p.Name = "zerion"
		return &wire.Stats{Mode: Leased, InFlight: 2, Passed: passed, Providers: []wire.ProviderStats{p}}
	}
	doc := Summarize(Cluster{
		Document: config.Default(),
		Members: []Member{
			member("b", Live, stats(20, wire.ProviderStats{Requests: 10, Attempts: 12, Failed: 3, Stopped: 1, Retries: 2, CacheHits: 1, CacheMisses: 3,
				CacheEntries: 5, CacheBytes: 100, CacheEvictions: 3, Latency: histogram(10*ms, 10*ms, 10*ms), Credential: true})),
			member("a", Suspect, stats(10, wire.ProviderStats{Requests: 10, Attempts: 18, Failed: 12, Open: true, RejectedGlobal: 4, RejectedPerIP: 5, RejectedProvider: 6,
				Latency: histogram(1000 * ms)})),
			member("c", Gone, stats(1000, wire.ProviderStats{Requests: 1000})),
			member("d", Live, nil),
		},
		Breakers: map[string]Breaker{"zerion": {State: "open", Failures: 5}},
		Limits:   map[string]Tokens{"global": {Available: 77, Overshoot: 3}},
	})
	p := doc.Providers["zerion"]
	for name, ok := range map[string]bool{
		"nodes by id":                len(doc.Nodes) == 4 && doc.Nodes[0].ID == "a" && doc.Nodes[1].RequestsPerSecond == 10 && doc.Nodes[2].RequestsPerSecond == 0,
		"the dead count for nothing": p.RequestsPerSecond == 20,
		"failures of the provider":   p.SuccessRatio == 0.5,
		"refusals by cause":          p.Refused == Refused{Global: 4, PerIP: 5, PerProvider: 6, Breaker: 1},
		"ratio of sums":              p.Cache.HitRatio == 0.25 && p.Cache.Entries == 5 && p.Cache.Bytes == 100,
		"the cache of a node":        doc.Nodes[1].Cache == (Cache{HitRatio: 0.25, Entries: 5, Bytes: 100, Evictions: 3}) && p.Cache == doc.Nodes[1].Cache,
		"percentiles of all":         p.LatencyMS.P50 < 11 && p.LatencyMS.P99 > 900,
		"one node lacks the key":     p.Credential == "missing",
		"breaker":                    p.State == "open" && p.Failures == 5 && doc.Providers["alchemy"].State == "closed",
		"provider's limit":           p.Limit.AdmittedPerSecond == 30 && p.Limit.RejectedPerSecond == 6 && p.Limit.Utilisation == 0.1,
		"global limit":               doc.Limits.Global.AdmittedPerSecond == 30 && doc.Limits.Global.RejectedPerSecond == 4 && doc.Limits.Global.Available == 77 && doc.Limits.Global.OvershootBound == 3,
		"limit of addresses":         doc.Limits.PerIP.RejectedPerSecond == 5 && doc.Limits.PerIP.Available == 200,
		"no traffic is no failure":   doc.Providers["alchemy"].SuccessRatio == 1 && doc.Providers["alchemy"].Credential == "ok",
	} {
		if !ok {
			t.Errorf("%s: %+v", name, doc)
		}
	}
}

// What the cluster's own breaker does not say, and who takes most.
func TestPartsOfNodes(t *testing.T) {
	stats := func(open bool, busy ...quota.Client) *wire.Stats {
		return &wire.Stats{Providers: []wire.ProviderStats{{Name: "zerion", Open: open}}, Busiest: busy}
	}
	c := Cluster{
		Document: config.Default(),
		Members: []Member{
			member("b", Live, stats(true, quota.Client{Hash: 1, Masked: "192.0.2.x", PerSecond: 5}, quota.Client{Hash: 2, Masked: "192.0.2.x", PerSecond: 7})),
			member("a", Live, stats(true, quota.Client{Hash: 1, Masked: "192.0.2.x", PerSecond: 4})),
			member("c", Live, stats(false)),
		},
	}
	doc := Summarize(c)
	if got := doc.Providers["zerion"].OpenOn; !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("open on %v", got)
	}
	if got := doc.Limits.PerIP.Busiest; !slices.Equal(got, []Client{{"192.0.2.x", 9}, {"192.0.2.x", 7}}) {
		t.Errorf("busiest %v", got)
	}
	c.Breakers = map[string]Breaker{"zerion": {State: wire.BreakerOpen}}
	if got := Summarize(c).Providers["zerion"].OpenOn; got != nil {
		t.Errorf("the breaker is open everywhere, and on %v", got)
	}
}

func TestNothingYet(t *testing.T) {
	doc := Summarize(Cluster{})
	if doc.Nodes == nil || doc.Providers == nil || len(doc.Nodes)+len(doc.Providers) > 0 {
		t.Errorf("%+v", doc)
	}
}
