package order

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/scripted"
)

const (
	slotTime = 400 * ms
	mainnet  = "5eykt4UsFv8P8NJdTREpY1vzqKqZKvdpKuc147dw2N9d"
	devnet   = "EtWTRABZaYq6iMfeYKouRu166VU2xqa1wcaWoxPkrZBG"
)

var (
	readSlot     = call{"getSlot", `{"commitment":"confirmed"}`}
	readLamports = call{"getBalance", `"83astBRguLMdt2h5U1Tpdq5tjFoJ6noeGwaY3mDLVcri",{"commitment":"confirmed"}`}
)

// speakSolana makes the upstream a node of a Solana network, whose slots are so far above those of its chain.
func (u *upstream) speakSolana(genesis string, offset int64) {
	u.special = func(c evm.Call) (scripted.Outcome, bool) {
		head := u.head() + offset
		slot := head - 32 // The default commitment is finalized.
		if params := fmt.Sprintf("%s", c.Params); strings.Contains(params, "confirmed") || strings.Contains(params, "processed") {
			slot = head
		}
		switch c.Method {
		case "getGenesisHash":
			return scripted.Result(strconv.Quote(genesis)), true
		case readSlot.method:
			return scripted.Result(fmt.Sprint(slot)), true
		case readLamports.method:
			return scripted.Result(fmt.Sprintf(`{"context":{"slot":%d},"value":%d}`, slot, slot)), true
		case "getBlockTime":
			if asked, _ := result(c.Params[0]).number(); asked <= head {
				return scripted.Result(fmt.Sprint(u.chain.timestamp(asked - offset))), true
			}
			return scripted.Error(http.StatusOK, -32004, "Block not available for slot"), true
		}
		return unknownMethod, true
	}
}

// Case 2249.
func TestSolanaKeepsTheOrder(t *testing.T) {
	onOneAndThree(t, func(g *grid) {
		for name, settings := range map[string]string{"preset": withPreset, "no preset": withoutChain} {
			for _, before := range []call{readSlot, readLamports} {
				for _, lag := range []time.Duration{0, 2 * time.Second, 2 * time.Minute} {
					tr := g.add(name+", after "+before.method, settings, slotTime, 0, lag)
					tr.first.speakSolana(mainnet, 0)
					tr.spare.speakSolana(mainnet, 0)
					tr.script = func() { tr.readThroughOutage(before, readLamports) }
				}
			}
		}
	})
}

func TestSolanaSpareOnAnotherNetworkNeverServes(t *testing.T) {
	const offset = 1_000_000 // Its slots are higher, so it seems to have all that callers have seen.
	onOneAndThree(t, func(g *grid) {
		for name, settings := range map[string]string{"preset": withPreset, "no preset": withoutChain} {
			for faultName, f := range map[string]func(scripted.Request) fault{"outage": outage, "balances fail": failing(readLamports.method, 1)} {
				tr := g.add(name+", "+faultName, settings, slotTime, 0, 0)
				tr.first.speakSolana(mainnet, 0)
				tr.spare.speakSolana(devnet, offset)
				tr.script = func() {
					tr.wantAllServed("before the fault", tr.repeat(3, time.Second, readLamports))
					tr.first.setFault(f)
					tr.repeat(6, time.Second, readLamports)
					tr.first.setFault(nil)
					time.Sleep(40 * time.Second) // virtual
					tr.wantAllServed("after the fault", tr.repeat(3, time.Second, readLamports))
					if tr.all.newest > tr.first.head() {
						tr.errorf("a caller got slot %d of the other network", tr.all.newest)
					}
				}
			}
		}
	})
}

// ERC-4337 bundlers have no head to compare, so the spare serves as soon as the breaker is open.
func TestBundlersFailOver(t *testing.T) {
	const operation = `{"sender":"0x01"},"0x02"`
	calls := []call{
		{"eth_getUserOperationReceipt", fmt.Sprintf(`"0x%064x"`, 1)},
		{"eth_supportedEntryPoints", ""},
		{"eth_estimateUserOperationGas", operation},
		{"eth_sendUserOperation", operation},
	}
	onOneAndThree(t, func(g *grid) {
		for name, settings := range map[string]string{"no chain": withoutChain, "chain: evm": withChain} {
			for _, status := range []int{http.StatusOK, http.StatusBadRequest} {
				for _, readsBefore := range []int{0, 3} {
					tr := g.add(fmt.Sprintf("%s, status %d for unknown methods, %d reads before", name, status, readsBefore), settings, 2*time.Second, 0, 0)
					for _, u := range tr.upstreams {
						u.special = bundler(status)
					}
					tr.script = func() {
						for range readsBefore {
							tr.wantAllServed("before the outage", tr.repeat(1, time.Second, calls[0]))
						}
						tr.first.setFault(outage)
						if f := tr.repeat(9, 200*ms, calls[0]); f.sent-f.served > 5 {
							tr.errorf("%d calls have failed, want at most the five that open the breaker", f.sent-f.served)
						}
						for _, c := range calls {
							tr.wantAllServed(c.method, tr.repeat(3, 200*ms, c))
						}
						if slowest := slices.Max(tr.took); slowest > time.Second {
							tr.errorf("a request took %v, although there is no block to wait for", slowest)
						}
					}
				}
			}
		}
	})
}

// bundler has the result 1 for each of its methods.
func bundler(statusOfUnknown int) func(evm.Call) (scripted.Outcome, bool) {
	return func(c evm.Call) (scripted.Outcome, bool) {
		if strings.Contains(c.Method, "UserOperation") || c.Method == "eth_supportedEntryPoints" {
			return scripted.Result(quantity(1)), true
		}
		return scripted.Error(statusOfUnknown, -32601, "the method does not exist"), c.Method != "eth_chainId"
	}
}

// Both upstreams serve three networks. The spare is level on the default network and on one other,
// and far behind on the third, whose block numbers lie between theirs.
func TestEachNetworkOfAHeaderHasItsOwnOrder(t *testing.T) {
	const header = "X-Network"
	onOneAndThree(t, func(g *grid) {
		for name, settings := range map[string]string{"no chain": withoutChain, "chain: evm": withChain} {
			plain := g.add(name, settings, 2*time.Second, 0, 0)
			networks := map[string]*trial{
				"":        plain,
				"level":   g.newTrial(name+", level network", 2*time.Second, 0, 0),
				"lagging": g.newTrial(name+", lagging network", 2*time.Second, 0, 2*time.Minute),
			}
			networks["level"].chain.base, networks["level"].chain.id = 1_000_000, 10
			networks["lagging"].chain.base, networks["lagging"].chain.id = 5_000_000, 137
			var gateways []*upstream
			for i := range plain.upstreams {
				gateways = append(gateways, &upstream{Server: e2e.NewServer(g.t, scripted.Upstream(g.t, func(q scripted.Request) scripted.Response {
					return networks[q.Header.Get(header)].upstreams[i].respond(q)
				}))})
			}
			plain.config = provider(settings, gateways)
			plain.script = func() {
				e2e.Together(2, func(i int) {
					network := []string{"level", "lagging"}[i]
					tr := networks[network]
					tr.urls, tr.header = plain.urls, []string{header, network}
					tr.readThroughOutage(readHead, readBalance)
				})
				for _, u := range plain.upstreams {
					if n := u.count(getBlock) + u.count(blockNumber); n > 0 {
						plain.errorf("upstream %d got %d requests for its head without the header", u.index, n)
					}
				}
			}
		}
	})
}
