package twin

import (
	"fmt"
	"slices"
	"time"

	"apiproxy.internal/loadtest/internal/seeded"
	"apiproxy.internal/loadtest/internal/timeline"
)

const impatientStream = 41

func (s *scenario) drawImpatientSDK(r seeded.Dice) sdk {
	client := sdk{
		timeout: seeded.Pick(r, 2*time.Second, 5*time.Second, 10*time.Second),
		retries: seeded.Pick(r, 0, 3), pause: 150 * ms, on429: true, on5xx: true, retryAfter: true,
	}
	client.name = fmt.Sprintf("gives up after %v with %d retries", client.timeout, client.retries)
	s.habits = append(s.habits, client.name)
	return client
}

// addImpatientClient may add a client that gives up early. Half of the time, it meets a trouble.
func (s *scenario) addImpatientClient(r seeded.Dice) {
	if !r.OneIn(3) {
		return
	}
	first := len(s.operations)
	s.addClient(r)
	added, client := s.operations[first:], s.drawImpatientSDK(r)
	for _, op := range added {
		op.sdk = client
		op.routeSpent = slices.ContainsFunc(s.troubles, func(t timeline.Trouble) bool { return t.To == routeResetsAt && op.meets(t) })
	}
	if r.OneIn(2) {
		s.addTrouble(r, seeded.Pick(r, added...))
	}
	s.numberOperations()
}

// wasBehindAbandoned reports that the queue was saving quota, at least the attempt's price, for requests
// whose callers gave up before max_wait. The proxy cannot know that beforehand, and notices it within 2 s.
func (j *judge) wasBehindAbandoned(a *attempt) bool {
	saved := 0
	for _, b := range j.attemptsWhere(func(b *attempt) bool { return b.sent < a.sent && a.sent < b.end+2*time.Second }) {
		if b.status == 0 && b.op.sdk.timeout < maxWait && len(j.chargesOf(b)) == 0 {
			saved += j.fullPrice(b.op).Short
		}
	}
	return saved >= j.fullPrice(a.op).Short
}

// addImpatientReader reads a new balance each second.
func (s *spareScenario) addImpatientReader(r seeded.Dice) {
	s.impatient = s.drawImpatientSDK(r)
	for at := s.begin + time.Second; at < s.length; at += time.Second {
		s.operations = append(s.operations, &operation{at: at, parts: []part{read("eth_getBalance", len(s.operations), 0)}, sdk: s.impatient})
	}
}

// mustAvoidHang reports that the first upstream had responded to nothing for long enough before an
// impatient read: each of three nodes has seen three callers leave.
func (s *spareScenario) mustAvoidHang(r *run, a *attempt) bool {
	since := a.sent - s.impatient.timeout - 15*time.Second
	hung := slices.ContainsFunc(s.troubles, func(t timeline.Trouble) bool { return t.Delay == hang && t.From < since })
	responded := slices.ContainsFunc(r.defaultCharges, func(c timeline.Charge) bool { return c.End > since && c.End < a.end })
	return a.op.sdk == s.impatient && hung && !responded
}
