package proxy

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/sys/clock/clocktest"
	"apiproxy.internal/shared/config"
)

var twoThrottlingAccounts = planned(
	"windows: {rate: {limit: 6, per: 1m, shape: bucket}, month: {limit: 1000, per: month}}, "+
		"signals: [{status: 402, means: spent, window: month}, {status: 429, means: slow_down, window: rate, else: 1s}]",
	"max_wait: 5s, order: [a, b], accounts: {a: {}, b: {}}")

// useUpRate stands for other requests to an account.
func (q *queueBench) useUpRate(account int) {
	rate := q.snap.Plans[0].Accounts[account].Windows[1]
	for range 6 {
		rate.Part.Take(q.proxy.Clock(), int64(config.Unit))
	}
}

func TestThrottledRequestIsNotToldToWaitForAnotherAccountsMonth(t *testing.T) {
	clocktest.Virtual(t, func(t *testing.T) {
		q := newQueueBench(t, twoThrottlingAccounts)
		q.script(func(_ string, n int) string {
			switch n {
			case 1:
				return reply("402 Payment Required", "")
			case 2:
				return okReply
			}
			return reply("429 Too Many Requests", "")
		})
		q.start("/api/1").want(t, 200, 0)
		c := q.start("/api/2")
		q.useUpRate(1)
		c.want(t, 429, 1)
		if c.retryAfter() > 15*time.Second || strings.Contains(c.body, "month") {
			t.Errorf("the refusal names the spent account: %s", c.body)
		}
	})
}

func TestThrottledRequestIsToldTheShortWaitOfAnotherAccount(t *testing.T) {
	clocktest.Virtual(t, func(t *testing.T) {
		q := newQueueBench(t, twoThrottlingAccounts)
		q.script(func(string, int) string { return reply("429 Too Many Requests", "") })
		q.useUpRate(0)
		c := q.start("/api/1")
		q.useUpRate(1)
		c.want(t, 429, 1)
		q.script(nil)
		time.Sleep(c.retryAfter()) // virtual
		q.start("/api/1").want(t, 200, 0)
	})
}

func TestFullSlidingWindowRefusesAtOnceBehindOvertakenRequests(t *testing.T) {
	clocktest.Virtual(t, func(t *testing.T) {
		q := newQueueBench(t, planned("windows: {w: {limit: 10, per: 10s, shape: rolling}}", "max_wait: 5s")+
			twoCallers("priority: low", "priority: high"))
		for i := range 20 { // Ten are served, and ten wait for their slots.
			if i == 10 {
				time.Sleep(6 * time.Second) // virtual
			}
			q.start(numbered("/api/", i), asShop)
		}
		q.start("/api/overtakes", asOther)
		time.Sleep(time.Second) // virtual
		q.start("/api/late", asShop).want(t, 429, 0)
	})
}
