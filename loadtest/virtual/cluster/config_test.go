package cluster

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
)

// A hundred changes disturb no request, and every node ends at the last one.
func TestManyChanges(t *testing.T) { e2e.Virtual(t, testManyChanges) }

func testManyChanges(t *testing.T) {
	b := start(t, 3, clustertest.HighLimits)
	requests := b.StartTraffic(300, b.URLs("/zerion/test")...)
	var last uint64
	for i := range 100 {
		path := []string{"global", "per_ip", "per_provider/zerion"}[i%3]
		o := b.Change("PUT", "/api/v1/limits/"+path, fmt.Sprintf(`{"rate":%d,"burst":%d}`, 500_000+i, 600_000+i))
		if o.Revision != last+1 && last != 0 {
			t.Errorf("revision %d follows %d", o.Revision, last)
		}
		last = o.Revision
		if i%20 == 10 { // On a busy machine, the watchdog would take 100 changes in one second for a hang.
			time.Sleep(time.Second) // virtual
		}
	}
	b.Eventually("the last revision everywhere", func() bool {
		return !slices.ContainsFunc(b.URLs(""), func(url string) bool {
			return b.Metric(url, "api_proxy_config_revision") != float64(last)
		})
	})
	requests.End(t, 100)
}

// Of writers who name the same revision exactly one wins.
func TestSameIfMatch(t *testing.T) { e2e.Virtual(t, testSameIfMatch) }

func testSameIfMatch(t *testing.T) {
	b := start(t, 1, clustertest.HighLimits)
	for range 10 {
		tag := b.API("GET", "/api/v1/config", "").Header.Get("ETag")
		statuses := make([]int, 4)
		var wg sync.WaitGroup
		for i := range statuses {
			wg.Go(func() {
				a, err := b.Try("PATCH", b.ControlURL()+"/api/v1/config", fmt.Sprintf(`{"rate_limit":{"global":{"burst":%d}}}`, 1000+i),
					"If-Match", tag, "Authorization", "Bearer "+clustertest.Token)
				if err != nil {
					t.Error(err)
				}
				statuses[i] = a.Status
			})
		}
		wg.Wait()
		slices.Sort(statuses)
		if !slices.Equal(statuses, []int{http.StatusOK, 412, 412, 412}) {
			t.Fatalf("answers %v, want one 200 and 412 for the others", statuses)
		}
	}
}
