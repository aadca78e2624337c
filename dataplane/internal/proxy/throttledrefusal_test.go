package proxy

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/clock/clocktest"
	"apiproxy.internal/shared/config"
)

func TestThrottledRequestIsNotToldToWaitForAnotherAccountsMonth(t *testing.T) {
	clocktest.Virtual(t, func(t *testing.T) {
		q := newQueueBench(t, planned(
			"windows: {rate: {limit: 6, per: 1m, shape: bucket}, month: {limit: 1000, per: month}}, "+
				"signals: [{status: 402, means: spent, window: month}, {status: 429, means: slow_down, window: rate, else: 1s}]",
			"max_wait: 5s, order: [spent, busy], accounts: {spent: {}, busy: {}}"))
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

		// Other requests use up the rate while this one waits for the end of the throttling.
		rate := q.snap.Plans[0].Accounts[1].Windows[1]
		for range 10 {
			rate.Part.Take(q.proxy.Clock(), int64(config.Unit))
		}
		c.want(t, 429, 1)
		if c.retryAfter() > 15*time.Second || strings.Contains(c.body, "month") {
			t.Errorf("the refusal names the spent account: %s", c.body)
		}
	})
}
