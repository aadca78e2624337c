package serving

import "testing"

func TestTakeover(t *testing.T) {
	const timeout = int64(CatchUpTimeout)
	// aReports follows the takeover of b, whose block is new. Each is asked in turn.
	aReports := func(pause int64, height uint64, age int64) func(*node) {
		return func(n *node) {
			n.failsOver()
			n.wait(pause)
			n.reports("a", height, age)
			n.reports("b", 110, 0)
		}
	}
	// bLacksFloor lets reads wait for block 100, which c has.
	bLacksFloor := func(span int64) func(*node) {
		return func(n *node) {
			n.failsOver()
			n.Admit(n.now, "b", n.atHead())
			n.wait(span)
			n.reports("c", 101, second)
		}
	}
	for name, row := range map[string]struct {
		scene   func(*node)
		serving string
		reason  Reason
	}{
		"the first serves at first":    {func(*node) {}, "a", ""},
		"its report fails":             {(*node).failsOver, "b", Failed},
		"its report is overdue":        {func(n *node) { n.reports("b", 99, 0); n.NoteOverdue(n.now, "a") }, "b", Failed},
		"its head is in the future":    {func(n *node) { n.reports("b", 99, 0); n.reports("a", 100, -16*second) }, "b", Failed},
		"its clock is a little fast":   {func(n *node) { n.reports("b", 99, 0); n.reports("a", 100, -14*second) }, "a", ""},
		"all fail":                     {func(n *node) { n.fails("a"); n.fails("b"); n.fails("c") }, "a", ""},
		"only the third works":         {func(n *node) { n.fails("a"); n.fails("b"); n.reports("c", 99, 0) }, "c", Failed},
		"the earlier of two spares":    {func(n *node) { n.reports("c", 99, 0); n.reports("b", 98, 0); n.fails("a") }, "b", Failed},
		"the spare's report is old":    {func(n *node) { n.reports("b", 99, 0); n.wait(reportLasts); n.fails("a") }, "a", ""},
		"the failure is old":           {func(n *node) { n.fails("a"); n.wait(reportLasts); n.reports("b", 99, 0) }, "a", ""},
		"it has recovered":             {func(n *node) { n.fails("a"); n.reports("a", 100, 0); n.reports("b", 99, 0) }, "a", ""},
		"it has no head":               {func(n *node) { n.reports("b", 99, 0); n.respond("a", Report{IsHeadless: true}) }, "a", ""},
		"it is 61 s behind":            {func(n *node) { n.reports("a", 100, 61*second); n.reports("b", 105, 0) }, "b", Lagged},
		"it is 59 s behind":            {func(n *node) { n.reports("a", 100, 59*second); n.reports("b", 105, 0) }, "a", ""},
		"the chain has halted":         {func(n *node) { n.reports("a", 100, 9*minute); n.reports("b", 100, 9*minute) }, "a", ""},
		"its age is unknown":           {func(n *node) { n.respond("a", Report{Height: 1, MadeAt: Never}); n.reports("b", 105, 0) }, "a", ""},
		"the first is level again":     {aReports(second, 110, 0), "a", Preferred},
		"it is a second behind":        {aReports(second, 109, second), "a", Preferred},
		"it is three seconds behind":   {aReports(second, 107, 3*second), "b", Failed},
		"it is level too soon":         {aReports(0, 110, 0), "b", Failed},
		"the spare lacks the floor":    {bLacksFloor(timeout), "c", Lagged},
		"it has time left to reach it": {bLacksFloor(timeout - second), "b", Failed},
		"a held guest works":           {func(n *node) { n.reports("b", 101, 0); n.Overtake(n.now, "b", false) }, "b", Lagged},
		"a held guest fails":           {func(n *node) { n.fails("b"); n.Overtake(n.now, "b", false) }, "a", ""},
		"it has executed a write":      {func(n *node) { n.fails("b"); n.Overtake(n.now, "b", true) }, "b", Lagged},
		"the spare is removed":         {func(n *node) { n.failsOver(); n.Use(n.now, []string{"a", "c"}, 0) }, "a", ""},
		"the keys change":              {func(n *node) { n.failsOver(); n.Forget() }, "b", Failed},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, false)
			row.scene(n)
			n.expectTerm(row.serving, row.reason)
		})
	}
}

func TestLatestTermWinsInAnyOrder(t *testing.T) {
	terms := []Term{{1, "c", "a", Failed}, {2, "b", "a", Lagged}, {2, "c", "a", Preferred}}
	for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		n := newNode(t, true)
		for _, i := range order {
			n.HearTerm(n.now, terms[i])
		}
		if n.Term() != terms[2] {
			t.Errorf("order %v: %+v", order, n.Term())
		}
	}
}

func TestTermsBetweenNodes(t *testing.T) {
	expectNews := func(n *node, want bool) {
		n.t.Helper()
		if _, got := n.TakeTerm(n.now); got != want {
			n.t.Errorf("the term is due: %v, want %v", got, want)
		}
	}
	heard := Term{Began: 1 << 60, Serving: "b", Former: "a", Reason: Failed}
	for name, scene := range map[string]func(n *node){
		"there is no news without a takeover": func(n *node) { expectNews(n, false) },
		"a takeover is sent, and repeated": func(n *node) {
			n.failsOver()
			expectNews(n, true)
			expectNews(n, false)
			n.wait(repeatEvery)
			expectNews(n, true)
		},
		"a hearer repeats it only if the sender stops": func(n *node) {
			for range 3 {
				n.HearTerm(n.now, heard)
				n.wait(repeatEvery)
				expectNews(n, false)
			}
			n.wait(repeatEvery)
			expectNews(n, true)
		},
		"a node with an old term is corrected, and its blocks count": func(n *node) {
			n.HearTerm(n.now, heard)
			n.wait(second)
			n.reports("b", 100, 0)
			n.expectVerdict("b", n.atHead(), Ready)
			n.HearTerm(n.now, Term{Began: 1, Serving: "c", Former: "a"})
			expectNews(n, true)
			n.expectVerdict("b", n.atHead(), Pending)
		},
		"a slow clock still begins a later term": func(n *node) {
			n.HearTerm(n.now, heard)
			n.Overtake(n.now, "c", true)
			if n.Term().Began <= heard.Began {
				n.t.Errorf("got %+v", n.Term())
			}
		},
		"a failure from before the term does not end it": func(n *node) {
			n.reports("c", 100, 0)
			n.HearTerm(n.now, heard)
			n.NoteOverdue(n.now+second, "b")
			n.expectTerm("b", Failed)
		},
		"responses wait until all nodes know": func(n *node) {
			n.failsOver()
			if isFree, retryAt := n.Release(n.now, "b", nil); isFree || retryAt != n.now+250*ms {
				n.t.Errorf("free %v, retry after %d ns", isFree, retryAt-n.now)
			}
			n.wait(250 * ms)
			n.expectRelease("b", nil, true)
		},
		"the floor covers what other nodes serve until then": func(n *node) {
			n.failsOver()
			n.wait(200 * ms)
			n.reports("b", 101, 0)
			n.expectVerdict("b", n.atHead(), Pending)
			n.wait(100 * ms)
			n.reports("b", 102, 0)
			n.expectVerdict("b", n.atHead(), Ready)
		},
	} {
		t.Run(name, func(t *testing.T) { scene(newNode(t, true)) })
	}
}
