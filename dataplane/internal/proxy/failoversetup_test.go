package proxy

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"apiproxy.internal/shared/explain"
)

// These are the events before, during and after the request of a situation.

func inOrder(steps ...preparation) preparation {
	return func(b *failoverBench) {
		for _, step := range steps {
			step(b)
		}
	}
}

func elapse(d time.Duration) preparation {
	return func(*failoverBench) { time.Sleep(d) } // virtual
}

// outOfQuota is the state after an account has said to slow down for that long.
func outOfQuota(account string, d time.Duration) preparation {
	return func(b *failoverBench) {
		now := b.proxy.Clock()
		b.state.Closures().Get("window/api/"+account+"/second").Close(now, now+int64(d), "a test")
		b.mu.Lock()
		defer b.mu.Unlock()
		b.accounts[account].refusesUntil = time.Now().Add(d)
	}
}

func unreachable(account string) preparation {
	return func(b *failoverBench) { b.edit(account, func(a *mockAccount) { a.dialError = syscall.ECONNREFUSED }) }
}

func connectTakes(d time.Duration) preparation {
	return func(b *failoverBench) { b.edit("main", func(a *mockAccount) { a.connectTakes = d }) }
}

// earlier sends requests, in which "#" is their number, while an account responds with a step.
func earlier(count int, request, account string, step mockStep) preparation {
	return func(b *failoverBench) {
		b.set(account, step)
		for i := range count {
			b.finish(strings.ReplaceAll(request, "#", fmt.Sprint(i)))
		}
		b.set(account)
	}
}

// mainOutage opens the breaker of the first upstream, which is half open 30 s later.
var mainOutage = earlier(5, "GET /outage#", "main", isDown)

// spareOutage does that for the spare, and takes a second.
var spareOutage = inOrder(outOfQuota("main", time.Second), func(b *failoverBench) {
	b.set("spare", isDown)
	for i := range 5 {
		b.finish(numbered("GET /outage", i), noWait)
	}
}, elapse(time.Second))

// atSecond runs steps while the request is under way.
func atSecond(seconds float64, steps ...preparation) func(*failoverBench, *caller) {
	return func(b *failoverBench, _ *caller) {
		time.Sleep(time.Duration(seconds * float64(time.Second))) // virtual
		inOrder(steps...)(b)
	}
}

// callerLeaves closes the caller's connection after half a second. A sweep may notice that at once, or not.
func callerLeaves(noticed bool) func(*failoverBench, *caller) {
	return func(_ *failoverBench, c *caller) {
		time.Sleep(time.Second / 2) // virtual
		c.leave(noticed)
	}
}

func nodeStops(b *failoverBench)   { close(b.stopping) }
func nodeCutsOff(b *failoverBench) { close(b.cutOff) }

// nextRequest checks a further request, for which the accounts go on with their steps.
func nextRequest(request, tried, got string, seconds float64) func(*testing.T, *failoverBench, *timedCaller) {
	return func(t *testing.T, b *failoverBench, _ *timedCaller) { b.check(t, b.send(request), tried, got, seconds) }
}

// billed checks the units that an account has spent today.
func billed(account string, units int64) func(*testing.T, *failoverBench, *timedCaller) {
	return func(t *testing.T, b *failoverBench, _ *timedCaller) {
		for _, a := range b.preview(explain.Question{Target: "/api/bill"}).Accounts {
			for _, w := range a.Windows {
				if a.Name == account && strings.HasSuffix(w.Name, "day") {
					if spent := 1e6 - w.Left; spent != units {
						t.Errorf("%s has spent %d units, want %d", account, spent, units)
					}
					return
				}
			}
		}
		t.Errorf("%s has no daily quota", account)
	}
}

// with adds settings to each situation, and a preparation ahead of its own.
func with(all map[string]situation, provider string, before preparation) map[string]situation {
	for name, s := range all {
		s.provider += provider
		if s.before == nil {
			s.before = before
		} else if before != nil {
			s.before = inOrder(before, s.before)
		}
		all[name] = s
	}
	return all
}

// alone gives each situation the account main and no spare, unless it names accounts.
func alone(all map[string]situation) map[string]situation {
	for name, s := range all {
		if s.accounts == "" {
			s.accounts = "main"
		}
		all[name] = s
	}
	return all
}

// brokenSpare lets the spare refuse the requests of the further preparations.
func brokenSpare(b *failoverBench) { b.set("spare", plainStatus(403)) }
