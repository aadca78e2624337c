package twin

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/market"
	"apiproxy.internal/loadtest/internal/timeline"
)

// pollsPerMinute is what the manual announces for the proxy's polls of a chain, in compute units.
const pollsPerMinute = 40

// billed adds up the charges that match.
func billed(charges []timeline.Charge, match func(timeline.Charge) bool) (sum int) {
	for _, c := range charges {
		if match(c) {
			sum += c.Billed
		}
	}
	return sum
}

func anyCharge(timeline.Charge) bool { return true }

// checkPrices demands that no attempt costs more than its list price, and that none is paid and
// then refused. If the provider has failed or throttled it, each of retry.times may cost that price
// again. Savings elsewhere would hide a breach in the bill.
func (j *judge) checkPrices() {
	for i, op := range j.operations {
		for _, a := range j.attempts[i] {
			charges := j.chargesOf(a)
			price := j.fullPrice(op).Long
			if total := billed(charges, anyCharge); total > (1+retryTimes)*price {
				j.add(finding{name: "price/above-retries", attempt: a}, "it cost %d, and its list price is %d", total, price)
			}
			if slices.ContainsFunc(charges, timeline.Charge.Failed) {
				continue
			}
			// Zerion's demo keys pay for a throttled request.
			cost := billed(charges, func(c timeline.Charge) bool { return c.Status != http.StatusTooManyRequests })
			switch {
			case cost > price:
				j.add(finding{name: "price/above-list", attempt: a}, "it cost %d instead of %d", cost, price)
			case cost > 0 && a.status > http.StatusOK:
				j.add(finding{name: "price/paid-and-refused", attempt: a}, "it cost %d", cost)
			}
		}
	}
}

// checkRetries demands that a node does not retry a page or a call that has failed all its attempts
// there, until it has succeeded. Batches and lists are left out, because they can take several requests.
func (j *judge) checkRetries() {
	type place struct {
		node           int
		target, params string
	}
	attempts := j.attemptsWhere(func(a *attempt) bool { return len(a.parts) == 1 && !strings.HasPrefix(a.op.target, market.PricePath) })
	slices.SortStableFunc(attempts, func(a, b *attempt) int { return cmp.Compare(a.end, b.end) })
	failedLast := map[place]*attempt{}
	for _, a := range attempts {
		charges := j.chargesOf(a)
		if len(charges) == 0 {
			continue
		}
		where := place{a.node, a.op.target, a.op.parts[0].Target}
		previous := failedLast[where]
		if previous != nil && previous.end < a.sent && len(charges) > 1 && charges[0].Failed() && !j.wasDown(previous.sent, a.sent) {
			j.add(finding{name: "price/broken-target-retried", attempt: a, previous: previous}, "it was sent %d times", len(charges))
		}
		if !charges[len(charges)-1].Failed() {
			delete(failedLast, where)
		} else if a.status != 0 {
			failedLast[where] = a
		}
	}
}

// checkBill demands a total of at most 105 % of the direct bill plus the price of the additional
// responses. Two average requests and the announced polls are tolerated. checkScanner judges the scanner.
func (j *judge) checkBill() {
	var requested, additional int
	for i, op := range j.operations {
		gain := 0
		for _, a := range j.attempts[i] {
			requested += j.fullPrice(op).Long
			gain += j.worth(a)
		}
		for _, twin := range j.direct.attempts[i] {
			gain -= billed(j.direct.chargesOf(twin), anyCharge)
		}
		additional += max(gain, 0)
	}
	tolerance := 2 * requested / len(j.operations)
	if j.plan == alchemy {
		tolerance += pollsPerMinute * int(1+j.length/time.Minute)
	}
	tolerance += j.retriesOfOtherNodes()
	total, direct := billed(j.charges, anyCharge)-billed(j.charges, isOfScanner), billed(j.direct.charges, anyCharge)
	if total <= (direct+additional)*105/100+tolerance {
		return
	}
	excess := total - direct - additional
	kind := "other"
	if 2*billed(j.charges, func(c timeline.Charge) bool { return c.ID == "" }) > excess {
		kind = "own-requests"
	} else if 2*billed(j.charges, timeline.Charge.Failed) > excess {
		kind = "retries"
	}
	j.add(finding{name: "bill/" + kind}, "%d instead of %d, of which %d are for more service", total, direct, additional)
}

// retriesOfOtherNodes is what repeated attempts have cost, as far as further nodes explain that. Each
// node finds out by itself that requests fail, and stops its retries after five different ones.
func (j *judge) retriesOfOtherNodes() (units int) {
	const requestsPerNode = 5
	failedAt := map[int]int{}
	for _, a := range j.attemptsWhere(func(a *attempt) bool { return a.node != j.last(0).node }) {
		charges := j.chargesOf(a)
		if len(charges) > 1 && charges[0].Failed() && failedAt[a.node] < requestsPerNode {
			failedAt[a.node]++
			units += billed(charges[1:], timeline.Charge.Failed)
		}
	}
	return units
}

// worth is what the response to an attempt would have cost directly. The proxy's own refusal is worth nothing.
func (j *judge) worth(a *attempt) int {
	if a.cause == "provider" || a.status == 0 {
		return min(billed(j.chargesOf(a), anyCharge), j.fullPrice(a.op).Long)
	}
	return j.price(a.op, func(k int) bool { return a.status == http.StatusOK && a.parts[k].code != http.StatusTooManyRequests }).Long
}
