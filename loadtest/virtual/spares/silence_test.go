package spares

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

const (
	zerion      = "preset: zerion-developer"
	alchemyFree = "preset: alchemy-free"
	alchemyPaid = "preset: alchemy-payg"
)

func TestSpareServesCallersThatGiveUp(t *testing.T) {
	run(t, "reads", 1, func(_ *testing.T, b *bench) {
		b.first.takes(forever)
		b.start(alchemyFree)
		b.wantAtLeast(42, every(sec, 60, b.waiting(10*sec).balance))
	})
	run(t, "the spare lacks a method", 1, func(_ *testing.T, b *bench) {
		b.first.takes(forever)
		b.spare.fail(unknownMethod, tokenBalances)
		b.start(alchemyFree)
		c := b.waiting(10 * sec)
		together(
			func() { every(5*sec, 12, func(i int) response { return c.call(about(tokenBalances, i)) }) },
			func() { b.wantAtLeast(42, every(sec, 60, c.balance)) },
		)
	})
	run(t, "with hedging", 1, func(_ *testing.T, b *bench) {
		b.first.takes(forever)
		b.start(alchemyFree + ", hedge: {after: 200ms}")
		b.wantAtLeast(33, every(sec, 50, b.waiting(10*sec).balance))
	})
	run(t, "the upstream was slow before", 1, func(_ *testing.T, b *bench) {
		takes := b.first.takes(3 * sec)
		b.start(zerion)
		b.waiting(patient).positions(0)
		takes(forever)
		b.wantAtLeast(140, every(sec, 200, b.waiting(5*sec).portfolio))
	})
	onOneAndThree(t, "writes and logs", func(t *testing.T, b *bench) {
		b.first.takes(forever)
		b.start(alchemyFree)
		c := b.waiting(10 * sec)
		together(
			func() { every(sec, 90, b.waiting(5*sec).balance) },
			func() { every(4*sec, 22, func(i int) response { return b.waiting(patient).balance(100 + i) }) },
			func() { b.wantAtLeast(7, every(3*sec, 30, c.transaction)) },
			func() { b.wantAtLeast(7, every(3*sec, 30, c.logs)) },
		)
		if sent := len(b.first.received(sendRaw)) + len(b.spare.received(sendRaw)); sent > 30 {
			t.Errorf("30 transactions were sent %d times", sent)
		}
	})
}

func TestStaleCopyServesCallersThatGiveUp(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		takes := b.first.takes(latency)
		b.startAlone(zerion)
		every(sec, 30, b.waiting(patient).portfolio)
		pause(34 * sec)
		takes(forever)
		b.wantAtLeast(19, every(sec, 30, b.waiting(5*sec).portfolio))
	})
}

func TestSlowResponseServesTheRetry(t *testing.T) {
	onOneAndThree(t, "", func(t *testing.T, b *bench) {
		b.first.takes(15 * sec)
		b.startAlone(zerion)
		b.wantServed(b.waiting(10 * sec).retrying().portfolio(0))
		if paid := len(b.first.received()); paid > 2 {
			t.Errorf("%d requests were paid", paid)
		}
	})
}

func TestAbandonedReadsOpenNoBreaker(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		takes := b.first.takes(forever)
		b.startAlone(alchemyFree)
		time.AfterFunc(62*sec, func() { takes(latency) })
		b.wantAtLeast(36, every(sec, 70, b.waiting(10*sec).retrying().balance))
	})
}

func TestStatusSaysThatCallersWaitedForTheProvider(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		b.first.takes(forever)
		b.startAlone(zerion)
		every(sec, 40, b.waiting(5*sec).portfolio)
		b.wantRemedy("Lower timeout.read")
	})
}

func TestAbortedSlowReadsAreNoHang(t *testing.T) {
	for name, row := range map[string]struct {
		aborted  int
		before   time.Duration
		noCache  bool
		hasSpare bool
	}{
		"one read":              {aborted: 1},
		"a slow provider":       {aborted: 5, before: 3 * sec},
		"readers with no-cache": {aborted: 5, noCache: true},
		"logs":                  {aborted: 5, hasSpare: true},
	} {
		run(t, name, 1, func(t *testing.T, b *bench) {
			b.first.holds = func(c call) time.Duration {
				switch {
				case c.Method == getLogs, strings.Contains(c.path, "positions"):
					return 25 * sec
				case c.asksForHead(): // Otherwise the spare takes over.
					return 0
				case time.Since(b.first.genesis) < time.Minute:
					return row.before
				}
				return 3 * sec
			}
			read, slowRead := caller.portfolio, caller.positions
			if row.hasSpare {
				read, slowRead = caller.balance, caller.logs
				b.start(alchemyFree)
			} else {
				b.startAlone(zerion)
			}
			reader := b.waiting(patient)
			every(sec/2, 8, func(i int) response { return read(reader, i) })
			pause(62 * sec)
			every(sec/2, row.aborted, func(i int) response { return slowRead(b.waiting(300*ms), i) })
			pause(8 * sec)
			reader.noCache = row.noCache
			b.wantFresh(every(sec/2, 8, func(i int) response { return read(reader, i) })...)
			if n := len(b.spare.received(getBalance)); n > 0 {
				t.Errorf("the spare got %d reads", n)
			}
		})
	}
}

func holdsFirstAttempt(d time.Duration) func(call) time.Duration {
	return func(c call) time.Duration {
		isRead := c.Method == getLogs || c.Method == getBalance || strings.HasSuffix(c.path, "portfolio")
		if isRead && c.repeats == 0 {
			return d
		}
		return 0
	}
}

func TestNobodyWaitsForAnAbandonedRead(t *testing.T) {
	onOneAndThree(t, "logs", func(_ *testing.T, b *bench) {
		b.first.holds = holdsFirstAttempt(forever)
		b.startAlone(alchemyFree)
		r := b.waiting(5 * sec).retrying().logs(0)
		b.wantServed(r)
		b.wantWithin(10*sec, r)
	})
	onOneAndThree(t, "a page", func(_ *testing.T, b *bench) {
		b.first.holds = holdsFirstAttempt(forever)
		b.startAlone(zerion)
		b.waiting(20 * sec).portfolio(0)
		pause(3 * sec)
		b.wantServed(b.waiting(4 * sec).portfolio(0))
	})
}

func TestOtherRequestsEndWithTheirCallers(t *testing.T) {
	for name, row := range map[string]struct{ settings, method, path, body string }{
		"a long poll":   {"auth: {type: none}, cache_ttl: 1m, cache_bypass: [/poll]", "GET", "/poll", ""},
		"a model":       {"auth: {type: none}, cache_ttl: 1m", "POST", "/v1/chat/completions", `{"model":"m"}`},
		"a transaction": {alchemyFree, "POST", "", about(sendRaw, 0)},
	} {
		run(t, name, 1, func(t *testing.T, b *bench) {
			b.first.takes(8 * sec)
			b.startAlone(row.settings)
			b.waiting(2*sec).request(row.method, row.path, row.body)
			pause(2 * sec)
			if b.first.canceled.Load() != 1 {
				t.Error("the request is still open at the provider")
			}
		})
	}
}

func TestClosedConnectionsDoNotCountAgainstTheCap(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		b.first.holds = holdsFirstAttempt(25 * sec)
		b.startAlone(zerion, "server: {max_connections_per_ip: 10}")
		machine := b.newMachine("app")
		every(400*ms, 14, b.waiting(300*ms).from(machine).portfolio)
		b.wantServed(every(400*ms, 10, b.waiting(patient).from(machine).positions)...)
	})
}

func TestLateResponseReplacesNothingNewer(t *testing.T) {
	for name, row := range map[string]struct {
		settings    string
		read, event func(caller, int) response
	}{
		"an equal read": {zerion, caller.portfolio, caller.portfolio},
		"no-cache":      {zerion, caller.portfolio, func(c caller, i int) response { return c.withNoCache().portfolio(i) }},
		"a POST":        {zerion, caller.portfolio, func(c caller, i int) response { return c.request("POST", walletPath(i, "portfolio"), "{}") }},
		"sync":          {zerion, caller.portfolio, func(c caller, i int) response { return c.get(walletPath(i, "positions/?sync=true")) }},
		"an equal call": {alchemyFree, caller.balance, caller.balance},
		"a transaction": {alchemyFree, caller.balance, caller.transaction},
		"a receipt":     {alchemyFree, caller.balance, func(c caller, i int) response { return c.call(about(getReceipt, i)) }},
	} {
		run(t, name, 1, func(t *testing.T, b *bench) {
			b.first.holds = holdsFirstAttempt(9 * sec)
			b.startAlone(row.settings)
			pause(time.Until(b.first.genesis.Add(b.first.blockTime - 4*sec)))
			row.read(b.waiting(sec), 0)
			pause(4 * sec)
			b.wantServed(row.event(b.waiting(patient), 0))
			pause(5 * sec)
			if r := row.read(b.waiting(patient), 0); !strings.Contains(r.Body, fmt.Sprintf("%#x", 1001)) {
				t.Errorf("got %v, want the state of block 1001", r)
			}
		})
	}
}

func TestLateResponseReplacesNothingAtOtherNodes(t *testing.T) {
	run(t, "", 3, func(t *testing.T, b *bench) {
		b.first.holds = holdsFirstAttempt(20 * sec)
		b.setBlockTime(sec)
		b.startAlone(zerion)
		newer := b.waiting(10 * sec).retrying().portfolio(0)
		pause(10 * sec)
		for range 3 {
			if r := b.waiting(patient).portfolio(0); r.Body != newer.Body {
				t.Errorf("got %v after %v", r, newer)
			}
		}
	})
}

func TestStuckReadsSendNoLogsToTheSpare(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		takes := b.first.takes(forever)
		b.spare.fail(failure{status: 200, code: -32602, message: "block range too large"}, getLogs)
		b.start(alchemyPaid)
		atOnce(3, b.waiting(10*sec).balance)
		takes(latency)
		pause(3 * sec)
		b.wantServed(every(2*sec, 10, b.waiting(10*sec).logs)[1:]...) // The first one ends the spare's term.
	})
}

func TestAbandonedReadsLeaveASmallServerItsWorkers(t *testing.T) {
	run(t, "", 1, func(t *testing.T, b *bench) {
		b.first.holds = holdsFirstAttempt(25 * sec)
		workers := make(chan struct{}, 4)
		b.first.url = e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			workers <- struct{}{}
			defer func() { <-workers }()
			b.first.ServeHTTP(w, r)
		})).URL
		b.startAlone("auth: {type: none}, cache_ttl: 1m")
		c := b.waiting(5 * sec)
		together(func() { every(4*sec, 15, c.portfolio) }, func() { b.wantServed(every(sec, 60, c.positions)...) })
	})
}

// These are the settings that the manual gives for a client that waits for 5 s.
func TestSettingsForShortTimeouts(t *testing.T) {
	const short = ", max_wait: 1s, timeout: {connect: 1s, read: 2s, total: 3500ms}"
	run(t, "one silent route", 1, func(_ *testing.T, b *bench) {
		b.first.holds = func(c call) time.Duration { return time.Duration(min(c.repeats, 1)) * forever }
		b.startAlone(zerion + short)
		c := b.waiting(5 * sec)
		every(5*sec, 10, c.portfolio)
		pause(20 * sec)
		together(func() { every(sec, 50, c.positions) }, func() { b.wantServed(every(5*sec, 10, c.portfolio)...) })
	})
	run(t, "one silent method", 1, func(_ *testing.T, b *bench) {
		b.first.holds = holdsFirstAttempt(forever)
		b.start(alchemyFree + short)
		b.wantServed(every(5*sec, 10, b.waiting(5*sec).logs)...)
	})
	run(t, "connections hang", 1, func(_ *testing.T, b *bench) {
		b.start(alchemyFree + short)
		b.NodeHost(0).Link(b.first.host).DelayConnect(time.Minute)
		b.wantServed(every(sec, 60, b.waiting(5*sec).balance)...)
	})
	run(t, "a page beside a job", 1, func(_ *testing.T, b *bench) {
		b.first.takes(400 * ms)
		machine := b.newMachine("job")
		b.startAlone(zerion+short, fmt.Sprintf("callers: {job: {addresses: [%s/32], priority: low, max_wait: 60s}}", machine.Host.IP()))
		together(
			func() { b.wantServed(withWorkers(12, 120, b.waiting(patient).from(machine).positions)...) },
			func() { b.wantAtLeast(57, every(sec, 60, b.waiting(2*sec).portfolio)) },
		)
	})
}
