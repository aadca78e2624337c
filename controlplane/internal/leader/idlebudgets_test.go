package leader

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/membership"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
)

const idleCallers = 1000

// withIdleBudgets is a crowd of nodes that know nothing of idle shares, with callers that send
// nothing. Each has a month, a short period and a bucket.
func withIdleBudgets(tb testing.TB, nodes int) *crowd {
	tb.Helper()
	c := newCrowd(tb, nodes)
	var text strings.Builder
	for i := range idleCallers {
		fmt.Fprintf(&text, `c%d: {addresses: [10.0.%d.%d/32], budgets: {p0: {month: {limit: 1M, per: month},`, i, i/256, i%256)
		text.WriteString(" short: {limit: 600, per: 5s, shape: period}, rate: {limit: 600, per: 1s, shape: bucket}}}}\n")
	}
	doc := *c.doc
	if err := config.Decode([]byte(text.String()), "callers", &doc.Callers); err != nil {
		tb.Fatal(err)
	}
	c.Configure(c.now, &doc, status.Config{Revision: 8})
	for i := range c.reports {
		c.reports[i].Revision = 8
	}
	c.run(5)
	return c
}

// run lets all nodes report for so many seconds.
func (c *crowd) run(seconds int) {
	for range seconds * reportsPerSecond * len(c.reports) {
		c.report(false)
	}
}

func BenchmarkReportWithIdleBudgets(b *testing.B) {
	c := withIdleBudgets(b, 100)
	b.ReportAllocs()
	for b.Loop() {
		c.report(false)
	}
}

func TestIdleBudgetsAreToldOnce(t *testing.T) {
	c := withIdleBudgets(t, 1)
	r := &c.reports[0]
	told := func(seconds int) (changes int) {
		for range seconds * reportsPerSecond {
			c.report(false)
			response := c.answers[r.Node].IdleBudgets
			if len(response.Changed) > maxIdleChanges {
				t.Fatalf("%d changes are in one response", len(response.Changed))
			}
			if response.Version > r.IdleVersion {
				changes += len(response.Changed)
				r.IdleVersion = response.Version
			}
		}
		return changes
	}
	if response := c.answers[r.Node].IdleBudgets; len(response.Changed) > 0 {
		t.Errorf("a node of an older release is sent %d changes", len(response.Changed))
	}
	if changes := told(2); changes != 3*idleCallers {
		t.Errorf("a new node is told of %d windows", changes)
	}
	if changes := told(12); changes != 0 || len(c.idle.changing) != 0 {
		t.Errorf("%d changes were sent and %d rates are watched, although nothing is used", changes, len(c.idle.changing))
	}

	doc := *c.doc
	doc.Callers = nil
	c.Configure(c.now, &doc, status.Config{Revision: 9})
	if changes := told(2); changes != 3*idleCallers {
		t.Errorf("%d of the removed windows were withdrawn", changes)
	}
}

func TestCoresAgreeOnWhenANodeServesAlone(t *testing.T) {
	if membership.StandbyAfter != time.Duration(quota.StandbyAfter) {
		t.Errorf("%v and %v", membership.StandbyAfter, time.Duration(quota.StandbyAfter))
	}
}
