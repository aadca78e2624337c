package proxy

import (
	"testing"
	"time"
)

// The clock of a bubble begins at 2000-01-01, which is 946684800.
func TestStatedWaitCountsInEveryForm(t *testing.T) {
	for _, preset := range []string{"alchemy-free", "coingecko-demo", "coinmarketcap-basic", "helius-free", "infura-core", "quicknode", "zerion-developer"} {
		for field, seconds := range map[string]float64{
			"Retry-After: 3":   3,
			"Retry-After: 03":  3,
			"Retry-After: 2.5": 2.5,
			"Retry-After: 3s":  3,
			"Retry-After: Sat, 01 Jan 2000 00:00:03 GMT":                                 3,
			"Retry-After: 3\r\nretry-after-ms: 2500":                                     2.5,
			"Retry-After: 3\r\nX-RateLimit-Reset: 2":                                     3,
			"RateLimit-Reset: 3":                                                         3,
			"X-RateLimit-Reset: 946684803":                                               3,
			"X-RateLimit-Reset: 946684802500":                                            2.5,
			"X-RateLimit-Reset: 2000-01-01T00:00:03Z":                                    3,
			`RateLimit: "default";r=0;t=3`:                                               3,
			"RateLimit-Reset: 3\r\nX-Rate-Limit-Reset: 900\r\nX-Rate-Limit-Remaining: 7": 3,
		} {
			inBubble(t, preset+"/"+field, func(t *testing.T) {
				q := presetBench(t, preset+", retry: {times: 0}")
				q.respondTo("/refused", says(429, field, "{}"))
				q.start("/api/refused").want(t, 429, 0)
				q.start("/api/next").want(t, 200, seconds)
			})
		}
	}
	inBubble(t, "without a plan", func(t *testing.T) {
		q := presetBench(t, "coingecko")
		q.respondTo("/refused", says(429, "X-RateLimit-Reset: 2000-01-01 00:00:40 +0000", "{}"))
		q.start("/api/refused").want(t, 429, 0, "Retry-After: 40\r\n")
	})
	inBubble(t, "a spent day keeps its trials", func(t *testing.T) {
		q := presetBench(t, "zerion-developer")
		q.respondTo("/refused", says(429, "RateLimit-Org-Day-Remaining: 0\r\nRateLimit-Org-Day-Reset: 86400", "{}"))
		q.start("/api/refused").want(t, 429, 0)
		time.Sleep(6 * time.Second) // virtual
		q.start("/api/trial").want(t, 200, 0)
	})
}

func TestRefusalThatCostsQuotaIsNotRepeated(t *testing.T) {
	const second = "RateLimit-Org-Second-Reset: 1\r\nRateLimit-Org-Second-Remaining: "
	for name, row := range map[string]struct {
		preset, fields string
		sent           int
	}{
		"room in the day":                {"zerion-demo", "RateLimit-Org-Day-Remaining: 200", 1},
		"the only request of its second": {"zerion-demo", second + "0", 1},
		"room in the second":             {"zerion-developer", second + "9\r\nRetry-After: 1", 1},
		"too fast":                       {"zerion-developer", second + "0", 2},
		"a stated wait":                  {"zerion-developer", "Retry-After: 1", 2},
		"no counters":                    {"helius-free", "", 2},
		"a free refusal":                 {"coingecko-demo", "Retry-After: 1", 3},
	} {
		inBubble(t, name, func(t *testing.T) {
			q := presetBench(t, row.preset)
			q.respondTo("/defi", says(429, row.fields, "{}"))
			for i := range 4 {
				q.start(numbered("/api/defi/", i)).want(t, 429, float64(row.sent-1))
				time.Sleep(1200 * time.Millisecond) // virtual
			}
			if got := len(q.sent()); got != 4*row.sent {
				t.Errorf("%d requests were sent, want %d", got, 4*row.sent)
			}
			q.start("/api/tokens").want(t, 200, 0)
		})
	}
}

// ethers 6 sleeps a value without a leading zero as milliseconds, in place of its backoff.
// ethers 5 obeys only such a value.
func TestOwnLongRetryAfterAtJSONRPCBeginsWithZero(t *testing.T) {
	const spent = `{"jsonrpc":"2.0","id":1,"error":{"code":429,"message":"Monthly capacity limit exceeded."}}`
	for name, c := range map[string]struct{ preset, field, body, passed, refused string }{
		"a spent month":   {"alchemy-free", "", spent, "", "Retry-After: 02678"},
		"a short wait":    {"alchemy-free", "RateLimit-Reset: 40", "{}", "Retry-After: 40\r\n", "Retry-After: 4"},
		"a REST provider": {"coingecko-demo", "", `{"status":{"error_code":10006}}`, "", "Retry-After: 2678"},
	} {
		inBubble(t, name, func(t *testing.T) {
			q := presetBench(t, c.preset+", retry: {times: 0}")
			q.respondTo("/refused", says(429, c.field, c.body))
			q.start("/api/refused").want(t, 429, 0, c.passed)
			q.start("/api/next").want(t, 429, 0, c.refused)
		})
	}
	inBubble(t, "without a plan, the provider's refusal passes", func(t *testing.T) {
		for field, want := range map[string]string{
			"Retry-After: 7200":     "Retry-After: 7200\r\n",
			"RateLimit-Reset: 7200": "Retry-After: 07200\r\n",
			"RateLimit-Reset: 3600": "Retry-After: 3600\r\n",
		} {
			q := presetBench(t, "alchemy")
			q.respondTo("/refused", says(429, field, "slow down"))
			q.start("/api/refused").want(t, 429, 0, want, "slow down")
		}
	})
}
