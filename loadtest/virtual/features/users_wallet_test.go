package features

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
)

const walletConfig = `
proxy: {cache_ttl: 10m}
rate_limit: {}
plans: {zerion-developer: {unit: units, windows: {second: {limit: 10, per: 1s, shape: bucket}, day: {limit: 100, per: day}}}}
providers:
  api: {preset: zerion-developer, upstream: %q, %s}
`

// One user of a wallet's backend scans 130 wallets, with a day of 100 requests at Zerion.
func TestScannerLeavesTheDayToOthers(t *testing.T) {
	const perUser = "per_user: {rate: 20/h, burst: 20}"
	for _, c := range []struct {
		name, setting       string
		nodes               int
		least, most, others int
	}{
		{"without per_user", "", 1, 100, 100, 0},
		{"one node", perUser, 1, userBurst, userBurst, 20},
		{"three nodes", perUser, 3, userBurst, userBurst + atThreeASecond[3], 20},
	} {
		e2e.RunVirtual(t, c.name, func(t *testing.T) {
			var paid atomic.Int64
			upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				paid.Add(1)
				if key, _, _ := r.BasicAuth(); key != fakeprovider.DemoZerionKey || strings.Contains(fmt.Sprint(r.URL, r.Header), "person-") {
					t.Errorf("want the key and no user's id: %v %v", r.URL, r.Header)
				}
				w.Header().Set("Content-Type", "application/json")
				fmt.Fprint(w, `{"data":{}}`)
			}))
			cluster := e2e.Start(t, c.nodes, fmt.Sprintf(walletConfig, upstream.URL, c.setting), e2e.Controlled)
			time.Sleep(2 * time.Second) // virtual
			served := func(count int, request func(i int) (user, wallet int)) (sum int) {
				for i := range count {
					user, wallet := request(i)
					url := fmt.Sprintf("%s/api/v1/wallets/0x%040x/portfolio", cluster.URL(i%c.nodes), wallet)
					response, err := cluster.Client.Try(http.MethodGet, url, "", "X-Forwarded-User", fmt.Sprint("person-", user))
					if err == nil && response.Status == http.StatusOK {
						sum++
					} else if response.Status != http.StatusTooManyRequests {
						t.Errorf("status %d, error %v: %s", response.Status, err, response.Body)
					}
					time.Sleep(time.Second / 3) // virtual
				}
				return sum
			}
			scanned := served(130, func(i int) (int, int) { return 0, i })
			others := served(20, func(i int) (int, int) { return 1 + i, 1000 + i })
			cached := served(30, func(int) (int, int) { return 0, 0 })
			t.Logf("served: %d of the scan, %d other users, %d cached", scanned, others, cached)
			if scanned < c.least || scanned > c.most || others != c.others || cached != 30 {
				t.Errorf("want %d to %d, %d and 30", c.least, c.most, c.others)
			}
			if int(paid.Load()) != scanned+others {
				t.Errorf("%d requests were paid, want %d", paid.Load(), scanned+others)
			}
		})
	}
}
