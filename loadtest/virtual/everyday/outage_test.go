package everyday

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/shared/status"
)

// outage is a restart of the controller. "Without a controller" in docs/failures.md states two
// losses for that time, and they are the judge's only excuses:
//
//  1. A node without a slot of a limit refuses its requests. The status must have said so before.
//  2. A node keeps little of a burst, so it delays or refuses the requests beyond its share.
type outage struct {
	nodes int
	// until is when the new leader has shared out the limits. It is zero while no controller runs.
	until time.Time
	// slotless lists the nodes without a slot, by provider.
	slotless map[string][]string
	shares   map[shareKey]*share
}

type shareKey struct{ node, provider string }

// share models a node's part of a limit as a token bucket, in requests.
type share struct {
	perSecond, burst float64
	level            float64
	at               time.Time
	// excess counts the requests beyond the share. Only their number is known, because the requests
	// of a burst arrive in any order.
	excess int
}

// shortWindows are the providers' own figures, in the requests that the traffic sends.
var shortWindows = map[string]struct {
	requests float64
	length   time.Duration
}{
	"zerion-demo":      {1, time.Second},
	"zerion-developer": {3, time.Second},
	"coingecko-demo":   {100, time.Minute},
	"coingecko-basic":  {300, time.Minute},
	"alchemy-free":     {150, 10 * time.Second},
}

func (r *run) beginOutage() {
	o := &outage{nodes: len(r.pods), slotless: map[string][]string{}, shares: map[shareKey]*share{}}
	for _, advice := range r.cluster.Controller.Status().Advice {
		if advice.Kind != "too_few_slots" {
			continue
		}
		provider, _, _ := strings.Cut(advice.Subjects[0], "/")
		o.slotless[provider] = advice.Nodes
		r.Note("%s has no slot at %v", advice.Subjects[0], advice.Nodes)
	}
	// The provider's limit decides how many nodes must have a slot, whatever the status says.
	for provider, nodes := range o.slotless {
		window, hasPlan := shortWindows[r.planOf(provider)]
		if !hasPlan || len(nodes) > o.nodes-int(window.requests) {
			r.find("slots/"+provider, "%v of %d nodes have no slot", nodes, o.nodes)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outage = o
}

func (r *run) endOutage() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outage.until = time.Now().Add(handoverWait)
}

func (r *run) planOf(provider string) string {
	for _, plan := range r.plans {
		if strings.HasPrefix(plan, provider+"-") {
			return plan
		}
	}
	return ""
}

// charge records a request that a node receives now. It returns nil outside an outage.
func (r *run) charge(node string, s stream) *share {
	r.mu.Lock()
	defer r.mu.Unlock()
	o := r.outage
	if o == nil || (!o.until.IsZero() && time.Now().After(o.until)) {
		return nil
	}
	key := shareKey{node, s.provider}
	if o.shares[key] == nil {
		o.shares[key] = r.newShare(o, key)
	}
	if !s.cached {
		o.shares[key].take(time.Now())
	}
	return o.shares[key]
}

func (r *run) newShare(o *outage, key shareKey) *share {
	s := &share{at: time.Now()}
	nodes := float64(o.nodes)
	window, hasPlan := shortWindows[r.planOf(key.provider)]
	part := window.requests / nodes
	switch {
	case slices.Contains(o.slotless[key.provider], key.node):
		// The share stays empty.
	case !hasPlan:
		s.perSecond = r.rates[key.provider] / nodes
		s.burst = max(0.3*s.perSecond, 6)
	case window.length == time.Minute:
		// The nodes divide 15/16 of the rest of a period, and the traffic leaves at least half of it.
		s.burst = part * 15 / 32
	default:
		s.perSecond = max(part, 1) / window.length.Seconds()
		s.burst = max(part*3/4, 1)
	}
	s.level = s.burst
	return s
}

// take leaves a debt, because a request that waits delays the next ones.
func (s *share) take(now time.Time) {
	s.level = min(s.level+s.perSecond*now.Sub(s.at).Seconds(), s.burst) - 1
	s.at = now
	if s.level < 0 {
		s.excess++
	}
}

// excuse reports whether an outage explains that a request was delayed, degraded or refused.
func (r *run) excuse(x exchange) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case x.share == nil:
		return false
	case x.cached && x.share.level < 1: // The stored copy has expired.
	case x.share.excess > 0:
		x.share.excess--
	default:
		return false
	}
	if x.status != http.StatusOK {
		r.lastExcused[x.provider] = time.Now()
	}
	return true
}

// followsFromOutage reports a problem that only lists refusals which were excused.
func (r *run) followsFromOutage(p status.Problem) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, effect := range p.Effects {
		if effect.Class != status.ClassRefused || effect.LastAt.After(r.lastExcused[effect.Provider]) {
			return false
		}
	}
	return len(p.Effects) > 0
}
