package spares

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

func TestLogsWaitUntilSpareHasTheNamedBlock(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, b *bench) {
		b.spare.lag = 2
		b.start("preset: alchemy-free")
		head := b.head()
		b.first.fail(monthSpent)
		var r response
		for try := 0; try < 40 && !r.isServed(); try++ {
			time.Sleep(time.Second) // virtual
			r = b.post(logsUpTo(head, 10, 0))
			b.post(rpc(blockNumber, "")) // Another caller gets the spare's lower head.
		}
		if r.logs() != 10 {
			t.Errorf("got %d of 10 logs: %v", r.logs(), r)
		}
	})
}

func TestHedgeAtLaggingSpareLosesNoLogs(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, b *bench) {
		b.spare.lag = 2
		b.first.delays = map[string]time.Duration{getLogs: 1500 * time.Millisecond}
		b.first.fail(serverError, getLogs)
		b.start("preset: alchemy-free, hedge: {after: 200ms}")
		if r := b.post(logsUpTo(b.head(), 10, 0)); r.Status != 500 {
			t.Errorf("got %d of 10 logs, want the first upstream's error: %v", r.logs(), r)
		}
	})
}

func TestLaggingSpareLeavesTheWaitAndTheRetry(t *testing.T) {
	for name, f := range map[string]failure{"throttled": throttled, "unavailable": unavailable} {
		onOneAndThree(t, name, func(t *testing.T, b *bench) {
			b.spare.lag = 1
			b.first.failOnce(f, getLogs)
			b.start("preset: alchemy-free")
			if r := b.post(logsUpTo(b.head(), 10, 0)); r.logs() != 10 {
				t.Errorf("got %d of 10 logs: %v", r.logs(), r)
			}
		})
	}
}

func TestBalancesBeforeAReceiptReplaceNoError(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, b *bench) {
		b.first.failIf(unavailable, func(c call) bool { return c.Method == tokenBalances && (c.repeats == 1 || c.repeats == 2) })
		b.startWith("preset: alchemy-free")
		b.wantServed(b.post(about(tokenBalances, 0)), b.post(about(sendRaw, 0)))
		time.Sleep(b.first.blockTime) // virtual
		b.wantServed(b.post(about(getReceipt, 0)))
		want := fmt.Sprintf(`"tokenBalance":"%#x"`, b.first.head())
		if r := b.postAndRepeat(about(tokenBalances, 0)); !strings.Contains(r.Body, want) {
			t.Errorf("got %v, want %s", r, want)
		}
	})
}

func TestLaggingSpareCompletesNoNewerBatch(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, b *bench) {
		b.spare.lag = 2
		b.first.fail(serverError, getLogs, getBlock)
		b.start("preset: alchemy-free")
		for i := range 3 {
			head := b.first.head()
			r := b.post(batch(
				rpc(blockNumber, ""),
				rpc(getLogs, fmt.Sprintf(`{"address":"0x%040x","fromBlock":"%#x","toBlock":"latest"}`, i+1, head-4)),
				rpc(getBlock, fmt.Sprintf(`"%#x",false`, head)),
			))
			results := r.results()
			if len(results) != 3 || number(string(results[0])) != head || results[1] != nil || results[2] != nil {
				t.Errorf("got %v, want block %#x and two errors", r, head)
			}
		}
	})
}

func TestSpareBehindPushedHeadsServesInAnOutage(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.setBlockTime(250 * time.Millisecond)
		b.spare.lag = 2
		b.start("preset: alchemy-payg")
		dialer := websocket.Dialer{NetDialContext: b.Client.Transport.DialContext}
		conn, _, err := dialer.Dial("ws"+strings.TrimPrefix(b.URL(0), "http")+"/api", nil)
		rig.Must(t, err)
		defer conn.Close()
		conn.WriteMessage(websocket.TextMessage, []byte(rpc("eth_subscribe", `"newHeads"`)))
		b.head()
		b.first.fail(unavailable)
		b.wantServed(every(250*time.Millisecond, 120, func(i int) response { return b.post(about(getBalance, i)) })...)
		for range 120 {
			if _, _, err := conn.ReadMessage(); err != nil {
				t.Fatalf("the heads have ended: %v", err)
			}
		}
	})
}

func TestReadsWaitForTheBlockOfAHealthySpare(t *testing.T) {
	for blockTime, lags := range map[time.Duration][]time.Duration{
		2 * time.Second:        {300 * time.Millisecond, time.Second},
		250 * time.Millisecond: {500 * time.Millisecond},
	} {
		for _, lag := range lags {
			onOneAndThree(t, fmt.Sprint(blockTime, "/", lag), func(t *testing.T, b *bench) {
				b.setBlockTime(blockTime)
				b.spare.genesis = b.first.genesis.Add(lag)
				b.first.fail(unavailable, getBalance)
				b.start("preset: alchemy-payg")
				every(270*time.Millisecond, 50, func(i int) response {
					head := b.head()
					r := b.post(about(getBalance, i))
					if !r.isServed() || number(string(r.results()[0])) < head {
						t.Errorf("read %d: got %v, want block %#x", i, r, head)
					}
					return r
				})
			})
		}
	}
}

func TestStatusNamesASpareThatReadsHaveWaitedFor(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, b *bench) {
		isListed := func() bool {
			time.Sleep(3 * time.Second) // virtual
			document := b.Nodes[0].Status()
			if b.nodes > 1 {
				document = b.Controller.Status()
			}
			return slices.ContainsFunc(document.Problems, func(p status.Problem) bool { return p.Kind == "spare_behind" })
		}
		b.spare.lag = 2
		b.start("preset: alchemy-free")
		b.head()
		b.first.fail(monthSpent)
		if r := b.post(about(getBalance, 0)); r.Status != 429 || r.Header.Get("Retry-After") != "1" || !isListed() {
			t.Errorf("got %v, want 429 for a second, and the spare in the status", r)
		}
		time.Sleep(2 * b.first.blockTime) // virtual
		b.wantServed(b.post(about(getBalance, 0)))
		time.Sleep(time.Minute) // virtual
		if isListed() {
			t.Error("the spare has caught up, and is still listed")
		}
	})
}

func TestOnlyATransactionWithoutReadsPassesALaggingSpare(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, b *bench) {
		b.spare.lag = 2
		b.start("preset: alchemy-free")
		b.head()
		b.first.fail(monthSpent)
		time.Sleep(3 * time.Second) // virtual; the cached head expires
		r := b.post(batch(rpc(blockNumber, ""), about(sendRaw, 0), rpc("eth_chainId", "")))
		if (r.Status != 429 && r.Status != 503) || len(b.spare.received(sendRaw)) != 0 {
			t.Errorf("got %v, want an error that callers retry, and no transaction at the spare", r)
		}
		b.wantServed(b.post(about(sendRaw, 0)))
	})
}

func TestReadsKeepUpWithASpareThatIsAhead(t *testing.T) {
	for _, lead := range []int64{1, 50} { // The timestamp of the second shows that it is false.
		onOneAndThree(t, fmt.Sprint(lead), func(t *testing.T, b *bench) {
			b.spare.lag = -lead
			b.start("preset: alchemy-free")
			b.head()
			time.Sleep(b.first.blockTime) // virtual
			b.first.failIf(unavailable, func(c call) bool { return c.Method == blockNumber && c.repeats == 1 })
			head := b.head()
			for i := range 6 {
				time.Sleep(time.Second) // virtual
				r := b.post(about(getBalance, i))
				if !r.isServed() || number(string(r.results()[0])) < head || head > b.first.head()+1 {
					t.Errorf("read %d after block %#x: got %v", i, head, r)
				}
			}
		})
	}
}

func TestLaggingSpareServesWhenMonthIsSpent(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, b *bench) {
		b.spare.lag = 2
		b.start("preset: alchemy-free")
		head := b.head()
		b.first.fail(monthSpent)
		responses := every(time.Second, 40, func(i int) response { return b.post(about(getBalance, i)) })
		for i, r := range responses {
			if r.Status != 429 && number(string(r.results()[0])) < head {
				t.Errorf("read %d: got %v, want block %#x or 429", i, r, head)
			}
		}
		b.wantServed(responses[2*b.first.blockTime/time.Second:]...)
	})
}

func TestSparesOwnReceiptsCauseNoHeadChecks(t *testing.T) {
	run(t, "", 3, func(t *testing.T, b *bench) {
		b.setBlockTime(250 * time.Millisecond)
		b.start("preset: alchemy-free")
		b.spendMonth()
		b.wantServed(every(sec, 3, b.waiting(patient).balance)...) // Each node learns that the spare has the floor.
		before := len(b.spare.received(blockNumber, getBlock))
		b.wantServed(every(125*time.Millisecond, 96, func(i int) response {
			if i%4 == 0 {
				return b.post(about(getReceipt, i))
			}
			return b.post(about(getBalance, i))
		})...)
		if checks := len(b.spare.received(blockNumber, getBlock)) - before; checks > 0 {
			t.Errorf("the spare's head was requested %d times", checks)
		}
	})
}
