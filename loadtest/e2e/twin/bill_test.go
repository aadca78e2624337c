package twin

import (
	"net/http"
	"slices"
	"time"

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
// then refused, unless the provider has failed it. Savings elsewhere would hide that in the bill.
func (j *judge) checkPrices() {
	for i, op := range j.operations {
		for _, a := range j.attempts[i] {
			charges := j.chargesOf(a)
			if slices.ContainsFunc(charges, timeline.Charge.Failed) {
				continue
			}
			// Zerion's demo keys pay for a throttled request.
			cost := billed(charges, func(c timeline.Charge) bool { return c.Status != http.StatusTooManyRequests })
			switch price := j.fullPrice(op).Long; {
			case cost > price:
				j.add(finding{name: "price/above-list", attempt: a}, "it cost %d instead of %d", cost, price)
			case cost > 0 && a.status > http.StatusOK:
				j.add(finding{name: "price/paid-and-refused", attempt: a}, "it cost %d", cost)
			}
		}
	}
}

// checkBill demands a total of at most 105 % of the direct bill plus the price of the additional
// responses. Two average requests and the announced polls are tolerated.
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
	total, direct := billed(j.charges, anyCharge), billed(j.direct.charges, anyCharge)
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

// worth is what the response to an attempt would have cost directly. The proxy's own refusal is worth nothing.
func (j *judge) worth(a *attempt) int {
	if a.cause == "provider" || a.status == 0 {
		return min(billed(j.chargesOf(a), anyCharge), j.fullPrice(a.op).Long)
	}
	return j.price(a.op, func(k int) bool { return a.status == http.StatusOK && a.parts[k].code != http.StatusTooManyRequests }).Long
}
