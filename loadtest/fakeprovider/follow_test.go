package fakeprovider

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/timeline"
)

// Each request arrives at second 5, and responses take 1 s.
func TestFollow(t *testing.T) {
	const (
		wallet  = "/v1/wallets/0x1/positions/"
		prices  = "/api/v3/simple/price?ids=coin-1,unknown&vs_currencies=usd&include_last_updated_at=true"
		rpc     = "/v2/" + DemoAlchemyKey
		balance = `{"id":1,"method":"eth_getBalance","params":["0x1","latest"]}`
		logs    = `{"id":2,"method":"eth_getLogs","params":[{}]}`
		trace   = `{"id":3,"method":"trace_transaction","params":["0x1"]}`
		nfts    = "/nft/v3/" + DemoAlchemyKey + "/getNFTsForOwner"
		batch   = "[" + balance + "," + logs + "]"
		stamp   = `"last_updated_at":946684805000`
	)
	height := fmt.Sprintf(`%08x"`, evm.FirstHead+2)
	type trouble = timeline.Trouble
	for _, c := range []struct {
		name, tier, target, body string
		trouble                  trouble
		foreign                  int // in the short window
		status                   int
		has                      string
		billed, throttled        int
	}{
		{name: "page", tier: "zerion-developer", target: wallet, status: 200, has: stamp, billed: 1},
		{name: "prices", tier: "coingecko-demo", target: prices, status: 200, has: `{"coin-1":{` + stamp, billed: 1},
		{name: "outage", tier: "zerion-developer", target: wallet, trouble: trouble{Status: 502}, status: 502},
		{name: "later outage", tier: "zerion-developer", target: wallet, trouble: trouble{From: 6 * time.Second, Status: 502}, status: 200, billed: 1},
		{name: "failing route", tier: "zerion-developer", target: wallet, trouble: trouble{Route: "positions", Status: 500}, status: 500, billed: 1},
		{name: "limited route", tier: "zerion-developer", target: wallet, trouble: trouble{Route: "positions", Status: 429}, status: 429},
		{name: "other target", tier: "zerion-developer", target: wallet, trouble: trouble{Target: "/v1/chains", Status: 500}, status: 200, billed: 1},
		{name: "free failure", tier: "coingecko-demo", target: prices, trouble: trouble{Target: prices, Status: 500}, status: 500},
		{name: "throttled", tier: "zerion-developer", target: wallet, foreign: 10, status: 429, throttled: 1},
		{name: "throttled demo key", tier: "zerion-demo", target: wallet, foreign: 1, status: 429, billed: 1, throttled: 1},
		{name: "slow call", tier: "alchemy-free", target: rpc, body: batch, trouble: trouble{Route: "eth_getLogs", Delay: 7 * time.Second}, status: 200, has: height, billed: 80},
		{name: "failing call", tier: "alchemy-free", target: rpc, body: logs, trouble: trouble{Route: "eth_getLogs", Status: 503}, status: 503, has: "-32001", billed: 60},
		{name: "failing call of a batch", tier: "alchemy-free", target: rpc, body: batch, trouble: trouble{Route: "eth_getLogs", Status: 503}, status: 200, has: "-32001", billed: 80},
		{name: "failing batch", tier: "alchemy-free", target: rpc, body: batch, trouble: trouble{Route: "eth_getLogs", Status: 500, Plain: true}, status: 500, billed: 80},
		{name: "paid method", tier: "alchemy-free", target: rpc, body: trace, status: 400, has: "not available on the Free tier", billed: 40},
		{name: "revoked key", tier: "alchemy-free", target: nfts, trouble: trouble{Status: 401}, status: 401, has: "Must be authenticated!"},
		{name: "throttled call", tier: "alchemy-free", target: rpc, body: batch, foreign: 2950, status: 200, has: `"code":429`, billed: 20, throttled: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c.trouble.To = time.Minute
				line := &timeline.Timeline{Start: time.Now(), Latency: time.Second, BlockTime: 2 * time.Second, Troubles: []trouble{c.trouble}}
				name, _, _ := strings.Cut(c.tier, "-")
				provider, _ := ParseProvider(name)
				s := New(Options{})
				if err := errors.Join(s.Subscribe(true, c.tier), s.Follow(provider, line)); err != nil {
					t.Fatal(err)
				}
				time.Sleep(5 * time.Second) // virtual
				line.SpendForeign(timeline.Units{Short: c.foreign, Long: 7})

				r := httptest.NewRequest(http.MethodGet, c.target, strings.NewReader(c.body))
				r.Header.Set("X-Correlation-Id", "first")
				switch provider {
				case Zerion:
					r.SetBasicAuth(DemoZerionKey, "")
				case CoinGecko:
					r.Header.Set("X-Cg-Demo-Api-Key", DemoCoinGeckoKey)
				default:
					r.Method = http.MethodPost
				}
				w := httptest.NewRecorder()
				s.Handler().ServeHTTP(w, r)

				if w.Code != c.status || !strings.Contains(w.Body.String(), c.has) {
					t.Errorf("got %d %s, want %d with %s", w.Code, w.Body, c.status, c.has)
				}
				charge, end := line.Charges()[0], 6*time.Second+c.trouble.Delay
				if charge.ID != "first" || charge.Billed != c.billed || charge.Throttled != c.throttled || charge.End != end || line.Now() != end {
					t.Errorf("logged %+v at %v, want %d billed and %d throttled at %v", charge, line.Now(), c.billed, c.throttled, end)
				}
				if used := line.Limit().Long - line.Room().Long; used != c.billed+line.Foreign() {
					t.Errorf("the meter has %d, want %d and %d of the other program", used, c.billed, line.Foreign())
				}
			})
		})
	}
}

func TestFollowNeedsATier(t *testing.T) {
	if err := New(Options{}).Follow(Zerion, new(timeline.Timeline)); err == nil {
		t.Error("a provider without a tier follows a timeline")
	}
}
