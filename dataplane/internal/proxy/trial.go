package proxy

import (
	"time"

	"apiproxy.internal/dataplane/internal/admission/closure"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol/price"
	"apiproxy.internal/shared/config"
)

// trialPatience is how long a request waits to hear whether it is the cluster's trial.
const trialPatience = 500 * time.Millisecond

// trials are the closures that an attempt passes: those of its windows by their index, then its
// key's.
type trials [config.MaxWindows + 1]*closure.Closure

// takeTrials lets an attempt that is paid for pass what the provider has closed. If another
// request is the trial, its units go back.
func (p *Proxy) takeTrials(x *exchange, now int64) bool {
	t := &x.bill.trials
	for i, w := range x.account.Windows {
		if left := w.Closure.Left(now); w.Reassigned.Load() || left > 0 && !p.claim(w.Closure, &t[i]) {
			x.refuseClosed(w, max(left, 1))
			t.unclaim()
			return x.bill.giveBack(now)
		}
	}
	if c := x.key.Rejection(); c.Left(now) > 0 && !p.claim(c, &t[config.MaxWindows]) {
		key := x.account.UsableKey(now, &x.left.Keys)
		if key == nil {
			t.unclaim()
			return x.bill.giveBack(now)
		}
		x.key = key
	}
	return true
}

func (p *Proxy) claim(c *closure.Closure, into **closure.Closure) bool {
	ok, decided := c.Claim(p.Clock())
	if decided != nil {
		select {
		case <-decided:
		case <-time.After(trialPatience):
		case <-p.CutOff:
		}
		ok = c.EndClaim(p.Clock())
	}
	if ok {
		*into = c
	}
	return ok
}

func (t *trials) unclaim() {
	for _, c := range t {
		if c != nil {
			c.Unclaim()
		}
	}
	*t = trials{}
}

// endTrials opens what a successful attempt has passed: a window only if it cost units there.
func (x *exchange) endTrials(sent bool, due *price.Prices) {
	t := &x.bill.trials
	if !sent {
		t.unclaim()
	}
	served := x.answered && x.response.Status < 400 && x.result.Outcome == outcome.AttemptSuccess && !x.told.means.Refused()
	for i, c := range t {
		if c != nil && served && (i == config.MaxWindows || due[i] > 0) {
			c.Reopen(x.bill.sentAt)
		}
	}
	*t = trials{}
}
