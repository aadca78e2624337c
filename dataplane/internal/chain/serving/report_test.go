package serving

import "testing"

func TestWhenReportsAreRequested(t *testing.T) {
	review := func(n *node, count int) {
		for range count {
			n.Review(n.now, n.usable, false)
		}
	}
	play(t, map[string]func(*node){
		"the age is checked early, and then rarely": func(n *node) {
			review(n, firstCheck-2)
			n.expectRequests("")
			review(n, 1)
			n.expectRequests("a")
			n.reports("a", 100, 0)
			n.wait(checkEvery - second)
			review(n, 10*requestsPerCheck)
			n.expectRequests("")
			n.wait(second)
			review(n, 1)
			n.expectRequests("a")
		},
		"an old head has the others asked": func(n *node) { n.reports("a", 100, 61*second); n.expectRequests("b c") },
		"so has a failure":                 func(n *node) { n.fails("a"); n.expectRequests("b c") },
		"a head far below the known one": func(n *node) {
			n.reports("a", 1000, 0)
			n.wait(reportLasts)
			n.NoteHead("a", 900)
			review(n, 1)
			n.expectRequests("a")
		},
		"only preferred upstreams are reviewed": func(n *node) {
			n.failsOver()
			n.wait(minReview)
			review(n, 1)
			n.expectRequests("a")
		},
		"silence": func(n *node) {
			n.NoteSent(n.now)
			n.now = n.CheckSilence(n.now + second)
			n.expectRequests("")
			n.CheckSilence(n.now)
			n.expectRequests("a")
		},
		"a response ends the silence": func(n *node) {
			n.NoteSent(n.now)
			n.serves()
			n.CheckSilence(n.now + int64(ReportTimeout))
			n.expectRequests("")
		},
		"never without a spare": func(n *node) {
			n.Use(n.now, []string{"a"}, 0)
			review(n, requestsPerCheck)
			n.Check(n.now)
			n.expectVerdict("a", n.atHead(), Ready)
			n.expectRequests("")
		},
	})
}

func TestWaitingRequestsShareTwoReportsASecond(t *testing.T) {
	n := newNode(t, false)
	n.reports("a", 100, 0)
	count := 0
	for end := n.now + 10*second; n.now < end; count++ {
		for range 5 {
			n.Admit(n.now, "b", &Need{Block: 100, Arrived: n.now, Since: n.now})
		}
		requests := n.TakeRequests(n.now)
		if len(requests) != 1 {
			t.Fatalf("requests %+v", requests)
		}
		n.now = requests[0].At
		n.reports("b", 99, second)
	}
	if want := 20 + reportBurst; count != want {
		t.Errorf("%d reports in 10 s, want %d", count, want)
	}
}
