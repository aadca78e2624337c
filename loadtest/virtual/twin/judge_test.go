package twin

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"apiproxy.internal/loadtest/internal/timeline"
)

// The manual promises these for the presets.
const (
	maxWait          = 5 * time.Second
	firstProbe       = 2 * time.Second
	longestProbeWait = 30 * time.Second
	latestTTL        = 2 * time.Second
	cacheTTL         = time.Minute
	coinListTTL      = 30 * time.Minute
	maxAge           = 30 * time.Minute
	retryTimes       = 2
	// countDelay is how long a provider may take to count a request.
	countDelay = 10 * time.Second
)

// finding is one breach of a rule.
type finding struct {
	name string // It is the rule and, after a slash, the kind of breach.
	text string
	// These are set as far as the rule has them.
	attempt  *attempt
	stamp    time.Duration // It is that of the outdated data.
	previous *attempt      // The attempt is compared with this earlier one.
	at       time.Duration // The status was read then.
	units    int           // So many units of the long window are missing.
}

func (f finding) String() string {
	text := f.text
	if f.at > 0 {
		text = fmt.Sprintf("at %v, %s", f.at.Round(ms), text)
	}
	if f.attempt != nil {
		text += fmt.Sprintf("\n\t%v\n\t%v", f.attempt.op, f.attempt)
	}
	if f.previous != nil {
		text += fmt.Sprintf("\n\tafter %v", f.previous)
	}
	return text
}

// judge compares the run that it embeds with a direct one.
type judge struct {
	*run
	direct   *run
	prices   map[string]timeline.Units // They are the list prices, by route.
	outages  []timeline.Trouble
	findings []finding
	// allowedScans are the requests that the scanner may add to the demand.
	allowedScans []*attempt
	// scannerExcess is what the scanner has spent of the long window beyond its allowance.
	scannerExcess int
}

func judgeRuns(direct, second *run) []finding {
	j := &judge{run: second, direct: direct, prices: map[string]timeline.Units{}}
	j.outages = j.findOutages()
	j.checkScanner()
	j.checkWithheld()
	for i, op := range j.operations {
		if !j.wasDown(op.at, j.last(i).end) {
			j.checkLost(i)
			j.checkLargeBatch(i)
			j.checkSlower(i)
		}
	}
	j.checkFewer()
	j.checkPrices()
	j.checkRetries()
	j.checkBill()
	j.checkContent()
	j.checkWrites()
	j.checkOld()
	j.checkBackwards()
	j.checkNamedBlock()
	j.checkMined()
	if j.proxied {
		j.checkRepeats()
		j.checkCopies()
		j.checkStatus()
		j.checkSpareIsLevel()
	}
	return j.findings
}

func (j *judge) add(f finding, format string, args ...any) {
	f.text = fmt.Sprintf(format, args...)
	j.findings = append(j.findings, f)
}

// last is the final attempt of operation i.
func (r *run) last(i int) *attempt { return r.attempts[i][len(r.attempts[i])-1] }

// attemptsWhere returns the attempts of all operations that match.
func (r *run) attemptsWhere(match func(*attempt) bool) (found []*attempt) {
	for _, attempts := range r.attempts {
		for _, a := range attempts {
			if match(a) {
				found = append(found, a)
			}
		}
	}
	return found
}

// chargesOf returns what the provider has received for an attempt.
func (r *run) chargesOf(a *attempt) []timeline.Charge { return r.chargesByID[a.id] }

// listPrice is what a part costs when it is sent by itself.
func (j *judge) listPrice(p part) timeline.Units {
	method := ""
	if p.params != "" {
		method = p.Route
	}
	if _, known := j.prices[method]; !known {
		j.prices[method] = j.line.Price(method)
	}
	return j.prices[method]
}

// price is what the chosen parts of an operation cost when they are sent directly.
func (j *judge) price(op *operation, chosen func(k int) bool) (sum timeline.Units) {
	for k, p := range op.parts {
		if !chosen(k) {
			continue
		}
		price := j.listPrice(p)
		if !op.isRPC() {
			return price // A list costs as much as one of its ids.
		}
		sum.Short += price.Short
		sum.Long += price.Long
	}
	return sum
}

func (j *judge) fullPrice(op *operation) timeline.Units {
	return j.price(op, func(int) bool { return true })
}

// servedPrice is what the parts that an attempt has got cost in the short window.
func (j *judge) servedPrice(a *attempt) int {
	return j.price(a.op, func(k int) bool { return a.parts[k].served }).Short
}

// quotaWait is the preset's max_wait. Presets without a plan have none.
func (j *judge) quotaWait() time.Duration {
	if j.planless {
		return 0
	}
	return maxWait
}

func (j *judge) shortWindow() time.Duration {
	short, _ := j.line.Windows()
	return short.Length
}

// longRoom is what the provider had left of the long window at a moment, in the account with most room.
func (j *judge) longRoom(at time.Duration) int {
	if j.proxied && j.otherLine != nil {
		return max(j.line.LongRoomAt(at), j.otherLine.LongRoomAt(at))
	}
	return j.line.LongRoomAt(at)
}

// providerTime is how long the provider itself may take for an operation in a span, or for an equal
// request that is still under way then.
func (j *judge) providerTime(op *operation, from, to time.Duration) time.Duration {
	var delay time.Duration
	for _, t := range j.troubles {
		if t.During(from-t.Delay, to) && op.meets(t) {
			delay = max(delay, t.Delay)
		}
	}
	return j.latency + delay
}

// wasFailing reports that the provider failed this operation in a span, or that the span began
// before the first probe after an outage was due.
func (j *judge) wasFailing(op *operation, from, to time.Duration) bool {
	failed := func(t timeline.Trouble) bool { return t.Status != 0 && t.During(from, to) && op.meets(t) }
	blocked := func(outage timeline.Trouble) bool { return outage.During(from-j.probeWait(outage), to) }
	return slices.ContainsFunc(j.troubles, failed) || slices.ContainsFunc(j.outages, blocked)
}

// findOutages returns the troubles in which everything fails.
func (j *judge) findOutages() []timeline.Trouble {
	return slices.DeleteFunc(slices.Clone(j.troubles), func(t timeline.Trouble) bool { return !t.IsOutage() })
}

// probeWait bounds how long a breaker stays open after an outage. Each wait is twice the previous
// one, so it is at most the first one plus the time for which the provider has been failing.
func (j *judge) probeWait(outage timeline.Trouble) time.Duration {
	const closing = 2 * time.Second // The probe takes a round trip, and its result must reach all nodes.
	since := outage.From
	for _, t := range j.troubles {
		if t.Status >= 500 && t.During(outage.From-longestProbeWait, outage.From) {
			since = min(since, t.From)
		}
	}
	return min(firstProbe+outage.To-since, longestProbeWait) + closing
}

// wasDown reports that the node was dead or starting in a span.
func (j *judge) wasDown(from, to time.Duration) bool {
	return j.diedAt > 0 && from < j.diedAt+downtime+time.Second && to > j.diedAt
}

// hadNeighbour reports that another program used the short window in a span, or a window and a
// wait before it. The proxy cannot see that in advance.
func (j *judge) hadNeighbour(from, to time.Duration) bool {
	from -= j.shortWindow() + maxWait
	return slices.ContainsFunc(j.neighbours, func(n neighbour) bool { return n.From <= to && from < n.To })
}

// demand is what the attempts of a span, and of a window and a wait before it, cost in the short
// window. The provider's records would lack what the proxy holds back.
func (j *judge) demand(from, to time.Duration) (sum int) {
	from -= j.shortWindow() + maxWait
	for _, a := range j.attemptsWhere(func(a *attempt) bool { return a.end >= from && a.sent <= to }) {
		sum += j.fullPrice(a.op).Short
	}
	return sum + j.scannerDemand(from, to)
}

// wasCrowded reports a neighbour, or a demand of over 90 % of the short window.
func (j *judge) wasCrowded(from, to time.Duration) bool {
	return j.demand(from, to)*10 > j.line.Limit().Short*9 || j.hadNeighbour(from, to)
}

// unsettledFailures counts the 5xx and 429 before some time that the provider has not charged, although
// the proxy had to assume so, and that ended too late for the provider's last count by then.
func (j *judge) unsettledFailures(by time.Duration) (units int) {
	if !j.statesCount() {
		return 0
	}
	lastCount := j.lastCount(by)
	for _, c := range j.defaultCharges {
		if c.Status != http.StatusOK && c.Billed == 0 && c.At <= by && c.End >= lastCount-countDelay {
			units++
		}
	}
	return units
}

// lastCount is when the provider got the last request whose count had arrived by some time.
func (j *judge) lastCount(by time.Duration) (at time.Duration) {
	for _, c := range j.defaultCharges {
		if !c.Outage && c.End < by {
			at = c.At
		}
	}
	return at
}
