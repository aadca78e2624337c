package leader

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// reportsPerSecond is what a node sends when nothing is urgent.
const reportsPerSecond = 20

// BenchmarkReport is what a leader does for one report of one of that many nodes,
// with its part of the ticks in between: eleven limits, ten providers that are all
// in use, and that all fail one attempt in ten or none. The cost must not depend on
// the number of nodes.
func BenchmarkReport(b *testing.B) {
	for _, failing := range []bool{false, true} {
		for _, nodes := range []int{100, 1000, 4000} {
			name := fmt.Sprintf("nodes=%d", nodes)
			if failing {
				name += "/ten-failing"
			}
			b.Run(name, func(b *testing.B) {
				c := newCrowd(b, nodes)
				for range 4 * nodes { // until all have their shares
					c.report(failing)
				}
				b.ReportAllocs()
				for b.Loop() {
					c.report(failing)
				}
				each := float64(b.Elapsed()) / float64(b.N)
				b.ReportMetric(each/float64(time.Microsecond), "us/report")
				b.ReportMetric(each*float64(nodes*reportsPerSecond)/float64(time.Second), "cores")
				for name, breaker := range c.Breakers(c.now) {
					if breaker.State != wire.BreakerClosed {
						b.Fatalf("%s is %s", name, breaker.State)
					}
				}
			})
		}
	}
}

// crowd are nodes that report in turn, each 20 times a second.
type crowd struct {
	*Leader
	recorder
	now     time.Time
	step    time.Duration
	ticked  time.Time
	count   int
	reports []wire.Report
}

func newCrowd(tb testing.TB, nodes int) *crowd {
	tb.Helper()
	const providers = 10
	var text strings.Builder
	text.WriteString("rate_limit:\n  global: {rate: 100000, burst: 200000}\n  per_provider:\n")
	for i := range providers {
		fmt.Fprintf(&text, "    p%d: {rate: 100000, burst: 200000}\n", i)
	}
	text.WriteString("providers:\n")
	for i := range providers {
		fmt.Fprintf(&text, "  p%d: {upstream: \"http://127.0.0.1:1\"}\n", i)
	}
	doc, _, err := config.Parse([]byte(text.String()))
	if err != nil {
		tb.Fatal(err)
	}
	c := &crowd{now: time.Now(), step: time.Second / reportsPerSecond / time.Duration(nodes)}
	c.recorder.answers = make(map[string]wire.Answer)
	c.Leader = New(c.now, Restored{Epoch: 1}, &c.recorder)
	c.Configure(c.now, doc, status.Config{Revision: 7})
	c.Confirmed(c.Moment(c.now), c.now)
	for i := range nodes {
		r := wire.Report{Head: wire.Now(), Node: fmt.Sprintf("node-%d", i), Incarnation: "1", State: status.Live, Revision: 7, Limits: make(map[string]quota.Report)}
		for name := range limitsOf(doc) {
			r.Limits[name] = quota.Report{}
		}
		for p := range providers {
			r.Breakers = append(r.Breakers, wire.Evidence{Provider: fmt.Sprintf("p%d", p), Attempted: true})
		}
		c.reports = append(c.reports, r)
	}
	return c
}

// report is the next report, after what the time brings.
func (c *crowd) report(failing bool) {
	c.now = c.now.Add(c.step)
	c.count++
	if c.now.Sub(c.ticked) >= tickEvery {
		c.ticked = c.now
		if c.Tick(c.now); c.ticks%ticksPerSecond == 0 {
			c.Confirmed(c.Moment(c.now), c.now)
		}
	}
	r := &c.reports[c.count%len(c.reports)]
	r.Nonce = int64(c.now.Sub(c.began))
	turn := c.count / len(c.reports)
	for i := range r.Breakers {
		r.Breakers[i].Failures = 0
		if failing && (c.count+turn+3*i)%10 == 0 {
			r.Breakers[i].Failures = 1
		}
	}
	heard := c.answers[r.Node]
	r.Epoch = heard.Epoch
	for name, said := range r.Limits {
		if a, ok := heard.Limits[name]; ok {
			said.Term, said.Received = a.Term, a.Granted
			h := said.Holding()
			said.Returned = said.Returned.Plus(quota.Part{Holding: quota.Holding{Rate: max(h.Rate-a.TargetRate, 0), Capacity: max(h.Capacity-a.Reserve, 0)}})
		}
		said.Seq++
		said.Nonce = r.Nonce
		said.Demand, said.Now = 10*quota.Token, 10*quota.Token
		r.Limits[name] = said
	}
	c.Report(c.now, r.Node, *r)
	for _, m := range c.writes {
		c.MemberStored(c.now, m)
	}
	if c.writes = c.writes[:0]; c.renewed > 0 {
		c.renewed = 0
		c.Confirmed(c.Moment(c.now), c.now)
	}
}
