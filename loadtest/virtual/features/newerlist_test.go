package features

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// startRisingPrices runs three paced nodes before a provider whose prices rise with each request.
func startRisingPrices(t *testing.T) *market {
	m := new(market)
	provider := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		price := m.billed.Add(1)
		prices := map[string]map[string]int64{}
		for id := range strings.SplitSeq(r.URL.Query().Get("ids"), ",") {
			prices[id] = map[string]int64{"usd": price}
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "public, s-maxage=2")
		_ = json.NewEncoder(w).Encode(prices)
	}))
	m.Cluster = e2e.Start(t, 3, fmt.Sprintf(shortMonth, 100, "4m", provider.URL, "stretch_ttl: {auto: true, max_age: 30s}"), e2e.Controlled)
	return m
}

func TestPacedItemsGiveWayToNewerOnesOfOtherLists(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		m := startRisingPrices(t)
		url := func(node int, ids string) string {
			return m.URL(node) + "/market/api/v3/simple/price?vs_currencies=usd&ids=" + ids
		}
		m.spend(50)
		for node := range 3 {
			m.Client.Get(url(node, "a,b,c,d"))
		}
		want := map[string]int64{"d": m.billed.Load()}
		for i, ids := range []string{"a,b", "b,c", "e,f,g,h,i"} {
			time.Sleep(time.Second) // virtual
			m.getNoCache(t, url(i, ids))
			for id := range strings.SplitSeq(ids, ",") {
				want[id] = m.billed.Load()
			}
		}
		time.Sleep(3 * time.Second) // virtual
		paid := m.billed.Load()
		for i := range 12 {
			ids := []string{"a", "a,b,c,d", "c,d", "b,e"}[i/3]
			var got map[string]map[string]int64
			err := json.Unmarshal([]byte(m.Client.Get(url(i%3, ids)).Body), &got)
			for id := range strings.SplitSeq(ids, ",") {
				if err != nil || got[id]["usd"] != want[id] {
					t.Errorf("node %d, %s of %s: got %v (%v), want %d", i%3, id, ids, got, err, want[id])
				}
			}
		}
		if extra := m.billed.Load() - paid; extra != 0 {
			t.Errorf("%d requests were paid for items that the cluster had", extra)
		}
	})
}

// Both copies have the same age in whole seconds, so the proxy cannot know which one is newer.
func TestNoCacheGetsTheProvidersItemInDoubt(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		m := new(market)
		provider := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			price := m.billed.Add(1)
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Cache-Control", "public, s-maxage=60")
			w.Header().Set("Age", fmt.Sprint(30+8*price))
			fmt.Fprintf(w, `{"a":{"usd":%d}}`, price)
		}))
		m.Cluster = e2e.Start(t, 1, fmt.Sprintf(shortMonth, 100, "4m", provider.URL, ""))
		url := m.URL(0) + "/market/api/v3/simple/price?vs_currencies=usd&ids=a"
		m.Client.Get(url)
		time.Sleep(7700 * time.Millisecond) // virtual
		got, err := m.Client.Try("GET", url+",b", "", "Cache-Control", "no-cache")
		if err != nil || got.Body != `{"a":{"usd":2}}` {
			t.Errorf("%v, %s", err, got.Body)
		}
		if again := m.Client.Get(url); again.Body != `{"a":{"usd":1}}` {
			t.Errorf("the first list got an item that may be older than its own: %s", again.Body)
		}
	})
}
