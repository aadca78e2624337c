package twin

// pendingExceptions are faults whose corrections belong to this release. Each goes with its correction.
var pendingExceptions = []exception{
	{
		cause:    "batches are refused whole, sent twice, not repeated, and aged from their response",
		findings: []string{"lost/422-over_plan", "lost/large-batch", "price/above-list", "price/paid-and-refused", "bill/other", "promise/throttled-call-not-repeated", "old/", "backwards/hit", "backwards/partial", "fewer", "slower/calm", "slower/crowded"},
		applies:  func(j *judge, _ finding) bool { return j.plan == alchemy },
	},
}
