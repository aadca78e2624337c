package twin

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/market"
	"apiproxy.internal/loadtest/internal/seeded"
	"apiproxy.internal/loadtest/internal/timeline"
)

const (
	scannerName = "scanner"
	scanLength  = 150
	// allowance is the burst of per_user and its refill in an hour, in requests of the scanner.
	allowance = 20
)

// scanner is an end user who requests only new data, and is limited by per_user. The direct run
// lacks it, so every rule compares the other users with a run without the scanner.
type scanner struct {
	from, gap  time.Duration
	unenforced bool // This is for tests of the judge.
}

// drawScanner may start a scanner shortly before one of the application's operations.
func (s *scenario) drawScanner(r seeded.Dice) {
	if s.paced || !r.OneIn(6) {
		return
	}
	s.scanner = &scanner{
		from: max(seeded.Pick(r, s.operations...).at-r.UpTo(20*time.Second), 0),
		gap:  seeded.Pick(r, 50*ms, 300*ms),
	}
	s.habits = append(s.habits, fmt.Sprintf("scanner from %v every %v", s.scanner.from.Round(ms), s.scanner.gap))
}

// scanOperation is the scanner's n-th request.
func (s *scenario) scanOperation(n int) *operation {
	const first = 5000 // The application requests lower numbers.
	op := page(fmt.Sprintf("/v1/fungibles/%d/history", first+n))
	switch s.plan {
	case alchemy:
		op = operation{parts: []part{read("eth_getBalance", first+n, 0)}}
	case coinGecko:
		op = page(fmt.Sprintf("%scoin-%d/history", market.CoinsPath, n))
	}
	op.at, op.sdk = s.scanner.from+time.Duration(n)*s.scanner.gap, sdks[0]
	return &op
}

// userPrice is the most that per_user charges for sending an operation once.
func (r *run) userPrice(op *operation) (units int) {
	if !op.isRPC() {
		return 1
	}
	if r.planless {
		return len(op.parts)
	}
	for _, p := range op.parts {
		units += r.line.Price(p.Route).Long
	}
	return units
}

func (r *run) userBurst() int { return allowance * r.userPrice(r.scanOperation(0)) }

// perUserConfig continues the settings of the provider.
func (r *run) perUserConfig() string {
	if r.scanner == nil {
		return ""
	}
	return fmt.Sprintf("    per_user: {rate: %[1]d/h, burst: %[1]d, enforce: %v}\n", r.userBurst(), !r.scanner.unenforced)
}

// nameUser gives each operation a user of its own, unless its retries could exceed the allowance.
func (r *run) nameUser(request *http.Request, a *attempt) {
	switch {
	case r.scanner == nil || !r.proxied:
	case strings.HasPrefix(a.id, scannerName):
		request.Header.Set("X-Forwarded-User", scannerName)
	case r.userPrice(a.op)*(1+a.op.sdk.retries)*(1+retryTimes) <= r.userBurst():
		request.Header.Set("X-Forwarded-User", fmt.Sprint("user-", a.op.id))
	}
}

// scan sends the scanner's requests to the nodes in turn.
func (r *run) scan(traffic *sync.WaitGroup) {
	for n := range scanLength {
		a := &attempt{op: r.scanOperation(n), id: fmt.Sprint(scannerName, n), node: n % len(r.urls)}
		r.scans = append(r.scans, a)
		r.sleepUntil(a.op.at)
		traffic.Go(func() { r.send(a) })
	}
}

func isOfScanner(c timeline.Charge) bool { return strings.HasPrefix(c.ID, scannerName) }

// checkScanner demands that the provider serves the scanner at most one allowance for each node and
// restart, and one request that has refilled. Only the requests up to that bound count as demand,
// so the other rules excuse no harm from further ones.
func (j *judge) checkScanner() {
	allowed := allowance*len(j.urls) + 1
	if j.diedAt > 0 {
		allowed += allowance
	}
	served := 0
	for _, a := range j.scans {
		charges := j.chargesOf(a)
		if len(charges) > 0 && served < allowed {
			j.allowedScans = append(j.allowedScans, a)
		}
		if slices.ContainsFunc(charges, func(c timeline.Charge) bool { return c.Status == http.StatusOK && c.Billed > 0 }) {
			served++
		}
	}
	if served > allowed {
		j.scannerExcess = (served - allowed) * j.fullPrice(j.scanOperation(0)).Long
		j.add(finding{name: "scanner/overspends"}, "%d of its requests were paid instead of at most %d", served, allowed)
	}
}

// scannerDemand is what the scanner's allowed requests in a span cost in the short window.
func (j *judge) scannerDemand(from, to time.Duration) (sum int) {
	for _, a := range j.allowedScans {
		if a.end >= from && a.sent <= to {
			sum += j.fullPrice(a.op).Short
		}
	}
	return sum
}

// scannerMetQuota reports that the provider's quota, not per_user, has refused the scanner in a span.
// That is an error like any other user's.
func (j *judge) scannerMetQuota(from, to time.Duration) bool {
	return slices.ContainsFunc(j.scans, func(a *attempt) bool {
		isByPlan := strings.HasPrefix(a.detail, "the window ") || strings.HasPrefix(a.detail, "the plan's rate ")
		return a.end > from && a.end <= to && a.status == http.StatusTooManyRequests && isByPlan
	})
}

// Without enforcement, the scanner spends the day, and the other users are refused.
func TestJudgeFindsUnlimitedScanner(t *testing.T) {
	s := &scenario{plan: zerion, latency: 100 * ms, length: time.Minute, left: 60, scanner: &scanner{gap: 300 * ms}}
	s.addEvery(3*time.Second, func(n int) operation { return wallet(n, "portfolio") })
	if findings := play(t, s, standalone, false); findings != nil {
		t.Errorf("with per_user, the judge finds %s: %v", findings[0].name, findings[0])
	}
	s.scanner.unenforced = true
	findings := play(t, s, standalone, false)
	for _, name := range []string{"scanner/overspends", "withheld"} {
		if !slices.ContainsFunc(findings, func(f finding) bool { return f.name == name }) {
			t.Errorf("the judge does not find %s", name)
		}
	}
}
