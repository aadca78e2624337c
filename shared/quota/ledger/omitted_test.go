package ledger_test

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// Nodes may omit an unused limit from their reports while it is ample.

func TestWhichLimitsMayBeOmitted(t *testing.T) {
	for _, row := range []struct {
		name  string
		event func(cl *cluster, a, b *node)
		want  bool
	}{
		{"an unused limit", func(*cluster, *node, *node) {}, true},
		{"a node has left", func(_ *cluster, _, b *node) { b.leave() }, true},
		{"more than half is spent", func(_ *cluster, a, _ *node) {
			a.fixDemand(0) // The pool lends nothing for the rate that this burst would imply.
			a.burst(1200)
			a.report()
		}, false},
		{"a silent node withholds its share", func(cl *cluster, _, b *node) { b.cut = true; cl.run(4 * second) }, false},
	} {
		cl, a, b := twoNodes(t, large)
		row.event(cl, a, b)
		equal(t, row.name, cl.ledger.IsAmple(), row.want)
	}
}

func TestOmittedShareStaysOnLoanWhileItsNodePostponesIt(t *testing.T) {
	omit := func(cl *cluster, stamp int64) { cl.ledger.Omitted(cl.now, "a", cl.now, stamp) }
	repeat := func(a *node, postponed int64) {
		r := a.nextReport()
		r.Postponed = postponed
		a.send(r)
	}
	for _, row := range []struct {
		name  string
		event func(cl *cluster, a *node) // half a second after the node's last named report
		want  bool                       // 0.7 s later
	}{
		{"no report", func(*cluster, *node) {}, false},
		{"a report omits the limit", func(cl *cluster, _ *node) { omit(cl, cl.now) }, true},
		{"a later one has an older stamp", func(cl *cluster, _ *node) { omit(cl, cl.now); omit(cl, cl.now-second/2) }, true},
		{"a report repeats the entry with its old stamp", func(cl *cluster, a *node) { repeat(a, cl.now) }, true},
		{"it names a stamp that was never sent", func(cl *cluster, a *node) { repeat(a, cl.now+second) }, false},
		{"the node has restarted", func(cl *cluster, a *node) { a.restart(); omit(cl, cl.now) }, false},
		{"the node may have taken the share back already", func(cl *cluster, _ *node) {
			cl.now += second
			cl.tick()
			omit(cl, cl.now)
		}, false},
	} {
		cl, a, _ := twoNodes(t, thin)
		cl.now += second / 2
		row.event(cl, a)
		cl.now += 7 * second / 10
		equal(t, row.name, cl.status().Accounts[0].Sublet, row.want)
	}
}

// A node counts its lease and its loans from the report that a response names.
func TestRecallNamesTheNewestReportAlthoughAnOlderOneCameLast(t *testing.T) {
	cl, a, b := twoNodes(t, thin)
	cl.ledger.Omitted(cl.now, "b", cl.now-4*tick, b.last.Stamp)
	a.arrive(7)
	a.exchange(a.urgentReport())
	var named int64
	cl.ledger.News(cl.now, func(_ string, response quota.Answer) { named = response.Nonce })
	equal(t, "the report's send time", named, cl.now)
}
