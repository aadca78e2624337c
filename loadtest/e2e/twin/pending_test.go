package twin

import (
	"slices"

	"apiproxy.internal/loadtest/internal/timeline"
)

// pendingExceptions are faults whose corrections belong to this release. Each goes with its correction.
var pendingExceptions = []exception{
	{
		cause:    "batches are refused whole, sent twice, not repeated, and aged from their response",
		findings: []string{"lost/422-over_plan", "lost/large-batch", "price/", "bill/other", "promise/throttled-call-not-repeated", "old/", "backwards/hit", "backwards/partial", "fewer", "slower/calm", "slower/crowded"},
		applies:  func(j *judge, _ finding) bool { return j.plan == alchemy },
	},
	{
		cause:    "failures of one route open the breaker, which then stays open for 30 s, and a broken page is retried",
		findings: []string{"lost/503-circuit_breaker", "lost/degraded-circuit_breaker", "slower/after-503-circuit_breaker", "bill/retries", "price/broken-target-retried"},
		applies: func(j *judge, _ finding) bool {
			return slices.ContainsFunc(j.troubles, func(t timeline.Trouble) bool { return t.Status >= 500 })
		},
	},
	{
		cause:    "a 429 of one route closes all routes",
		findings: []string{"lost/", "slower/", "fewer"},
		applies: func(j *judge, _ finding) bool {
			return slices.ContainsFunc(j.troubles, func(t timeline.Trouble) bool { return t.Status == 429 })
		},
	},
	{
		cause:    "a copy stands in only until twice cache_ttl",
		findings: []string{"promise/no-copy-stands-in"},
		applies:  func(j *judge, f finding) bool { return j.paced || f.attempt.op.target == coinList },
	},
	{
		cause:    "polls of the chain go on although they save nothing",
		findings: []string{"bill/own-requests"},
		applies:  func(j *judge, _ finding) bool { return j.plan == alchemy },
	},
}
