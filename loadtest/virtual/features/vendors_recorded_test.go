package features

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

func TestZerionLimitOfSomeRoutesStopsNoOther(t *testing.T) {
	for name, counters := range map[string][]string{
		"general headers": nil,
		"with counters":   {"RateLimit-Org-Second-Remaining: 0", "RateLimit-Org-Second-Reset: 1", "RateLimit-Org-Day-Remaining: 200"},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			v := startVendor(t, "zerion-demo", func(w http.ResponseWriter, r *http.Request, _ string) {
				if strings.HasSuffix(r.URL.Path, "/pnl") {
					reply(w, http.StatusTooManyRequests, "{}", append(counters, "RateLimit-Remaining: 0", "RateLimit-Reset: 32400")...)
				}
			})
			v.send("/v1/wallets/0xa/pnl", "")
			if got := v.send("/v1/wallets/0xa/transactions/", ""); got.Status != http.StatusOK {
				t.Errorf("another route gets %d %s", got.Status, got.Body)
			}
		})
	}
}

func TestGitHubCallerReadsItsWrite(t *testing.T) {
	for before, after := range map[int]int{http.StatusNotFound: http.StatusOK, http.StatusNoContent: http.StatusNotFound} {
		e2e.RunVirtual(t, fmt.Sprint(before), func(t *testing.T) {
			status := before
			v := startVendor(t, "github-token", func(w http.ResponseWriter, r *http.Request, _ string) {
				if r.Method == http.MethodPost {
					status = after
					return
				}
				reply(w, status, "")
			})
			v.send("/repos/a/b/branches/new", "")
			v.send("/repos/a/b/git/refs", "{}")
			if got := v.send("/repos/a/b/branches/new", ""); got.Status != after {
				t.Errorf("status %d, want %d", got.Status, after)
			}
		})
	}
}

func TestLargeBlockIsPaidOnce(t *testing.T) {
	e2e.RunVirtual(t, "etherscan", func(t *testing.T) {
		v := startVendor(t, "etherscan-free", func(w http.ResponseWriter, _ *http.Request, _ string) {
			reply(w, http.StatusOK, `{"result":"`+strings.Repeat("a", 1_500_000)+`"}`, "Cache-Control: private")
		})
		for range 2 {
			v.send("?module=proxy&action=eth_getBlockByNumber&tag=0x1&boolean=true", "")
			time.Sleep(time.Second) // virtual
		}
		if got := v.received("tag=0x1"); got != 1 {
			t.Errorf("%d requests were paid", got)
		}
	})
}

func TestAlchemyWalletReads(t *testing.T) {
	for name, row := range map[string]struct {
		method, result string
		paid           [4]int // after simultaneous calls, a repeat, a newer receipt, and latest_ttl
	}{
		"balances":       {"alchemy_getTokenBalances", `{"tokenBalances":[]}`, [4]int{1, 1, 2, 3}},
		"transfers":      {"alchemy_getAssetTransfers", `{"transfers":[]}`, [4]int{1, 1, 2, 3}},
		"metadata":       {"alchemy_getTokenMetadata", `{"decimals":0,"logo":null,"name":"A","symbol":"A"}`, [4]int{1, 1, 1, 1}},
		"empty metadata": {"alchemy_getTokenMetadata", `{"decimals":null,"logo":null,"name":"","symbol":""}`, [4]int{1, 2, 3, 4}},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			v := startVendor(t, "alchemy-free", func(w http.ResponseWriter, _ *http.Request, body string) {
				response := new(fakeVendor).serveCall(body)
				switch {
				case strings.Contains(body, row.method):
					response = strings.Replace(response, `"0x1"`, row.result, 1)
				case strings.Contains(body, "Receipt"):
					response = strings.Replace(response, `"0x1"`, fmt.Sprintf(`{"blockNumber":"0x2","blockHash":"0x%064x"}`, 2), 1)
				}
				reply(w, http.StatusOK, response)
			})
			read := func() int {
				v.send("", call(row.method, "0xa"))
				return v.received(row.method)
			}
			var paid [4]int
			e2e.Together(20, func(int) { read() })
			paid[0] = v.received(row.method)
			paid[1] = read()
			v.send("", call("eth_getTransactionReceipt", fmt.Sprintf("0x%064x", 7)))
			paid[2] = read()
			time.Sleep(2 * time.Second) // virtual
			paid[3] = read()
			if paid != row.paid {
				t.Errorf("paid %v, want %v", paid, row.paid)
			}
		})
	}
}
