package twin

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/seeded"
	"apiproxy.internal/loadtest/internal/timeline"
)

// addAccountFault may add one of Alchemy's own errors to the first account.
func (s *spareScenario) addAccountFault(r seeded.Dice) {
	from := s.begin + r.UpTo(time.Minute)
	trouble := timeline.Trouble{From: from, To: from + seeded.Pick(r, 2*time.Second, 20*time.Second, 50*time.Second)}
	trouble.Status = seeded.Pick(r, 500, 503)
	switch seeded.Pick(r, "none", "none", "one method", "all methods", "revoked key", "spent month") {
	case "one method":
		trouble.Route = seeded.Pick(r, seeded.Pick(r, s.operations...).parts...).Route
		s.troubles = append(s.troubles, trouble)
	case "all methods": // Unlike an outage, this leaves batches with status 200.
		seen := map[string]bool{}
		for _, op := range s.operations {
			for _, p := range op.parts {
				if !seen[p.Route] {
					seen[p.Route] = true
					trouble.Route = p.Route
					s.troubles = append(s.troubles, trouble)
				}
			}
		}
	case "revoked key":
		trouble.Status = http.StatusUnauthorized
		s.troubles = append(s.troubles, trouble)
	case "spent month":
		s.spentAt = from
	}
}

// addTraces may call methods that the Free tier lacks, alone and in batches.
func (s *spareScenario) addTraces(r seeded.Dice) {
	if r.OneIn(2) {
		return
	}
	s.habits = append(s.habits, "traces")
	for n := range 6 {
		method := seeded.Pick(r, "trace_transaction", "debug_traceTransaction")
		parts := []part{call(method, "%q", evm.TransactionHash(evm.FirstHead, n))}
		if r.OneIn(2) {
			parts = append(parts, read("eth_getBalance", n, 0))
		}
		s.operations = append(s.operations, &operation{at: s.begin + r.UpTo(s.length-s.begin), parts: parts, sdk: sdks[0]})
	}
}

// addNFTReader may request a route that refuses in plain text, often enough to meet a refusal first.
// It is not drawn with an outage of status 500, because that status moves a GET only with a signal.
func (s *spareScenario) addNFTReader(r seeded.Dice) {
	lacksSignal := func(t timeline.Trouble) bool { return t.IsOutage() && t.Status == http.StatusInternalServerError }
	if r.OneIn(2) || slices.ContainsFunc(s.troubles, lacksSignal) {
		return
	}
	s.habits = append(s.habits, "NFTs")
	for at := s.begin; at < s.length; at += 500*ms + r.UpTo(2*time.Second) {
		op := page(fmt.Sprint("/nft/v3/getNFTsForOwner?owner=", len(s.operations)))
		op.at, op.sdk = at, sdks[0]
		s.operations = append(s.operations, &op)
	}
}

// spendMonth lets another program use up the first account, if the scenario says so.
func (s *spareScenario) spendMonth(r *run) {
	if s.spentAt > 0 {
		r.sleepUntil(s.spentAt)
		r.line.SpendForeign(timeline.Units{Long: r.line.Room().Long})
	}
}
