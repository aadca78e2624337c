package proxy

import (
	"fmt"
	"testing"
	"time"
)

const recoveryLatency = 100 * time.Millisecond

// failFor gives that response for a while, and then serves all requests.
func (q *queueBench) failFor(d time.Duration, response string) {
	end := time.Now().Add(d)
	q.script(func(string, int) string {
		fails := time.Now().Before(end)
		time.Sleep(recoveryLatency) // virtual
		if fails {
			return response
		}
		return says(200, "", "{}")
	})
}

func (q *queueBench) readWallet(n int, fields ...string) *caller {
	return q.start(fmt.Sprintf("/api/v1/wallets/0x%d/portfolio", n), fields...)
}

// lostWallets reads count wallets at an interval, and returns how many were not served.
func (q *queueBench) lostWallets(first, count int, interval time.Duration) int {
	return count - q.walletStatuses(first, count, interval)[200]
}

// walletStatuses reads count wallets at an interval, and counts the responses by status.
func (q *queueBench) walletStatuses(first, count int, interval time.Duration) map[int]int {
	var reads []*caller
	for n := range count {
		reads = append(reads, q.readWallet(first+n))
		time.Sleep(interval) // virtual
	}
	statuses := map[int]int{}
	for _, c := range reads {
		<-c.done
		statuses[c.status]++
	}
	return statuses
}

func TestBriefFailureCostsNoMoreThanDirectCalls(t *testing.T) {
	inBubble(t, "a busy route", func(t *testing.T) {
		q := presetBench(t, "zerion")
		q.failFor(200*time.Millisecond, says(502, "", "failed"))
		lost := q.lostWallets(0, 120, 25*time.Millisecond)
		if lost > 8 {
			t.Errorf("%d reads are lost, and 8 without the proxy", lost)
		}
	})
	inBubble(t, "a later page", func(t *testing.T) {
		q := presetBench(t, "zerion")
		q.failFor(5*time.Second, says(502, "", "failed"))
		q.lostWallets(0, 10, 0)
		time.Sleep(5 * time.Minute) // virtual
		lost := q.lostWallets(10, 10, 0)
		if lost != 0 {
			t.Errorf("%d reads are lost", lost)
		}
	})
	inBubble(t, "a job", func(t *testing.T) {
		q := presetBench(t, "zerion")
		q.failFor(3*time.Second, says(502, "", "failed"))
		lost := 0
		for n := range 190 {
			lost += q.lostWallets(n, 1, 0)
		}
		if lost > 30 {
			t.Errorf("%d wallets are lost, and 30 without the proxy", lost)
		}
	})
}

func TestSimultaneousFailuresAreRetriedAfterASuccess(t *testing.T) {
	for name, row := range map[string]struct {
		failure        time.Duration
		lost, attempts int
	}{
		"each fails once": {time.Millisecond, 0, 20},
		"an outage":       {time.Hour, 10, 14},
	} {
		inBubble(t, name, func(t *testing.T) {
			q := presetBench(t, "zerion")
			q.failFor(row.failure, says(502, "", "failed"))
			lost := q.lostWallets(0, 10, 0)
			if attempts := len(q.sent()); lost != row.lost || attempts != row.attempts {
				t.Errorf("%d lost with %d attempts, want %d with %d", lost, attempts, row.lost, row.attempts)
			}
		})
	}
}

func TestWhoWaitsForAProbe(t *testing.T) {
	const document = `
providers: {api: {UP, preset: zerion}}
callers: {job: {tokens: [{value_env: KEY_JOB}], max_wait: 0s}}`
	for name, row := range map[string]struct {
		fields  []string
		status  int
		seconds float64
	}{
		"no max_wait":           {nil, 200, 0.2},
		"the header":            {[]string{"X-Proxy-Max-Wait: 0"}, 503, 0},
		"the caller's max_wait": {[]string{"X-Proxy-Token: " + jobToken}, 503, 0},
	} {
		inBubble(t, name, func(t *testing.T) {
			q := newQueueBench(t, document)
			q.failFor(5*time.Second, says(502, "", "failed"))
			q.lostWallets(0, 5, 0)
			time.Sleep(time.Minute) // virtual
			q.readWallet(5)
			q.readWallet(6, row.fields...).want(t, row.status, row.seconds)
			q.callers.Wait()
		})
	}
	inBubble(t, "a lasting failure", func(t *testing.T) {
		q := presetBench(t, "zerion")
		q.failFor(time.Hour, says(502, "", "failed"))
		q.lostWallets(0, 5, 5*time.Second)
		q.readWallet(5).want(t, 502, 0.1)
		q.readWallet(6).want(t, 503, 0)
	})
}

func TestTimedOutRequestsShareOneProbe(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		q := presetBench(t, "zerion-developer")
		q.breakWith("", 504)
		pages := []string{"portfolio", "positions/", "transactions/"}
		var reads []*caller
		for n := range 240 {
			reads = append(reads, q.start(fmt.Sprintf("/api/v1/wallets/0x%d/%s", n/3%6, pages[n%3])))
			time.Sleep(time.Second) // virtual
		}
		attempts := len(q.sent())
		quick := 0
		for _, c := range reads[40:] {
			if c.took < 5*time.Second {
				quick++
			}
		}
		if attempts > 66 || quick < 100 {
			t.Errorf("%d attempts, and %d of the last 200 requests end within seconds", attempts, quick)
		}
	})
}

func TestBrokenWalletAmongCachedOnesIsNoFailingRoute(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		q := presetBench(t, "zerion-developer")
		q.breakWith("0x0", 500)
		for round := range 24 {
			lost := q.lostWallets(0, 10, 500*time.Millisecond)
			routes, allFail := q.snap.Plans[0].FailingRoutes(q.proxy.Clock())
			if lost != 1 || len(routes) > 0 || allFail {
				t.Fatalf("round %d: %d reads are lost, and the failing routes are %v", round, lost, routes)
			}
		}
	})
}

func TestRequestsThatWaitedForAProbeKeepTheRate(t *testing.T) {
	const document = `
plans: {slow: {windows: {second: {limit: 10, per: second}}}}
providers: {api: {UP, preset: zerion, plan: slow, max_wait: 5s}}`
	inBubble(t, "", func(t *testing.T) {
		q := newQueueBench(t, document)
		q.failFor(20*time.Second, says(502, "", "failed"))
		q.lostWallets(0, 220, 110*time.Millisecond)
		sent := q.sent()
		const most = 10 + 1 // A full bucket, and its refill in 0.1 s.
		for i := most; i < len(sent); i++ {
			if took := sent[i].at - sent[i-most].at; took < 100*time.Millisecond {
				t.Fatalf("%d attempts within %v", most+1, took)
			}
		}
	})
}

func TestQuotaRefusalAfterAProbeDoesNotBlameTheProvider(t *testing.T) {
	const document = `
plans: {slow: {windows: {minute: {limit: 20, per: minute}}}}
providers: {api: {UP, preset: zerion, plan: slow, max_wait: 5s}}`
	inBubble(t, "", func(t *testing.T) {
		q := newQueueBench(t, document)
		q.failFor(200*time.Millisecond, says(502, "", "failed"))
		statuses := q.walletStatuses(0, 40, 20*time.Millisecond)
		if statuses[503] > 0 || statuses[429] == 0 || statuses[200] == 0 {
			t.Errorf("the statuses are %v; want 429 for the reads beyond the limit", statuses)
		}
	})
}

func TestFailedConnectionsCostOnlyTheFirstPause(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		q := presetBench(t, "zerion")
		q.failFor(200*time.Millisecond, "not HTTP\r\n\r\n")
		q.lostWallets(0, 5, 0)
		q.readWallet(5).want(t, 503, 0)
		time.Sleep(2 * time.Second) // virtual
		lost := q.lostWallets(6, 40, 25*time.Millisecond)
		if lost != 0 {
			t.Errorf("%d reads are lost after the pause", lost)
		}
	})
}
