package serving

import "testing"

// a has served block 100 and has failed. b has taken over at block 99.
func TestFloor(t *testing.T) {
	for name, row := range map[string]struct {
		then func(*node)
		want Verdict
	}{
		"b has nothing new":               {func(*node) {}, Pending},
		"a may have served a later block": {func(n *node) { n.reports("b", 100, second) }, Pending},
		"b has a block from afterwards":   {func(n *node) { n.reports("b", 101, 0) }, Ready},
		"only c has one":                  {func(n *node) { n.reports("c", 101, 0) }, Pending},
		"a reports what b has":            {func(n *node) { n.reports("b", 100, second); n.reports("a", 100, second) }, Ready},
		"a reports more":                  {func(n *node) { n.reports("b", 100, second); n.reports("a", 101, second) }, Pending},
		"later blocks prolong no wait": {func(n *node) {
			n.reports("c", 101, 0)
			n.Admit(n.now, "b", n.atHead())
			n.reports("c", 105, 0)
			n.NoteHeight("b", 101)
		}, Ready},
		"the slot of b's block goes on": {func(n *node) { n.Use(n.now, n.usable, 12*second); n.reports("b", 100, 11*second) }, Ready},
		"it had ended":                  {func(n *node) { n.Use(n.now, n.usable, 12*second); n.reports("b", 100, 13*second) }, Pending},
		"a socket has shown more":       {func(n *node) { n.reports("b", 101, 0); n.NoteShown(n.now, "c", 102) }, Pending},
		"the keys have changed":         {func(n *node) { n.Forget() }, Pending},
		"a false block is forgotten": {func(n *node) {
			n.reports("b", 101, 0)
			n.Admit(n.now, "b", n.atHead())
			n.NoteShown(n.now, "c", 9999)
			n.reports("c", 101, 0)
		}, Ready},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, false)
			n.failsOver()
			row.then(n)
			n.expectVerdict("b", n.atHead(), row.want)
			n.expectVerdict("b", &Need{Arrived: n.now, Since: n.now}, Ready) // A constant needs no floor.
		})
	}
}

// a serves, and has just given a caller block 100.
func TestGuest(t *testing.T) {
	aHas100 := func(n *node) { n.reports("a", 100, 0) }
	both := func(height uint64, age int64) func(*node) {
		return func(n *node) { aHas100(n); n.reports("b", height, age) }
	}
	for name, row := range map[string]struct {
		need     Need
		then     func(*node)
		want     Verdict
		requests string
	}{
		"nothing is known":                {Need{AtHead: true}, func(*node) {}, Pending, "a b"},
		"it has the last known block":     {Need{AtHead: true}, func(n *node) { n.reports("b", 100, second) }, Pending, "a b"},
		"it is level":                     {Need{AtHead: true}, both(100, 0), Ready, ""},
		"it lags":                         {Need{AtHead: true}, both(99, 3*second), Pending, "b"},
		"it lags, and there is a choice":  {Need{AtHead: true, HasChoice: true}, both(99, 3*second), Behind, ""},
		"it lags only a little":           {Need{AtHead: true, HasChoice: true}, both(99, second), Pending, "b"},
		"it fails":                        {Need{AtHead: true}, func(n *node) { n.fails("b") }, Silent, ""},
		"it has no head":                  {Need{AtHead: true}, func(n *node) { n.respond("b", Report{IsHeadless: true}) }, Ready, ""},
		"a constant":                      {Need{}, func(*node) {}, Ready, ""},
		"a transaction needs a report":    {Need{Report: true}, func(*node) {}, Pending, "b"},
		"it has just reported":            {Need{Report: true}, both(90, minute), Ready, ""},
		"it has a fixed block":            {Need{Block: 90}, both(90, minute), Ready, ""},
		"it lacks a fixed block":          {Need{Block: 91}, both(90, minute), Pending, "b"},
		"nobody has the block":            {Need{Block: 105}, both(100, 0), Ready, ""},
		"a list might be cut short":       {Need{Block: 105, To: 105}, both(100, 0), Pending, "b"},
		"a list ends far beyond the head": {Need{Block: 9999, To: 9999}, both(100, 0), Ready, ""},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, false)
			n.reports("a", 100, second)
			n.serves()
			row.need.Arrived, row.need.Since = n.now, n.now
			row.then(n)
			n.expectVerdict("b", &row.need, row.want)
			n.expectRequests(row.requests)
		})
	}
}

func TestResponseOfAGuestIsHeld(t *testing.T) {
	play(t, map[string]func(*node){
		"until the serving upstream has its blocks": func(n *node) {
			n.reports("a", 100, second)
			n.reports("b", 100, second)
			n.wait(ms)
			need := n.atHead()
			n.expectRelease("b", nil, false)
			n.expectRelease("b", need, false)
			n.expectRequests("a b")
			n.reports("b", 101, 0)
			n.expectRelease("b", need, false)
			n.reports("a", 101, 0)
			n.expectRelease("b", need, true)
		},
		"not for a fixed block": func(n *node) {
			n.NoteHeight("a", 100)
			n.expectRelease("b", &Need{Block: 100, Arrived: n.now}, true)
			n.expectRelease("b", &Need{Block: 101, Arrived: n.now}, false)
		},
		"a late response from a former term too": func(n *node) {
			n.failsOver()
			n.expectRelease("a", n.atHead(), false)
			n.expectRelease("b", nil, true)
		},
	})
}

// The head is block 1,000,000.
func TestHistory(t *testing.T) {
	const head, earliest, old = 1_000_000, 10_000, 900_000
	from := func(block uint64) *Need { return &Need{Block: block, From: block, HasFrom: true} }
	// tries expects a request for receipts, and ends it.
	tries := func(n *node, need *Need, block uint64, hasReceipts, hasResponded bool) {
		n.t.Helper()
		n.expectVerdict("b", need, Pending)
		requests := n.TakeRequests(n.now)
		if len(requests) != 1 || requests[0].Block != block {
			n.t.Fatalf("requests %+v, want one for block %d", requests, block)
		}
		n.expectVerdict("b", need, Pending)
		n.expectRequests("")
		n.NoteHistory(n.now, requests[0], hasReceipts, hasResponded)
	}
	for name, scene := range map[string]func(n *node){
		"the first upstream is trusted": func(n *node) { n.expectVerdict("a", from(0), Ready) },
		"every node keeps recent blocks": func(n *node) {
			n.expectVerdict("b", from(head-keptDepth), Ready)
			n.expectVerdict("b", from(head-keptDepth-1), Pending)
		},
		"an archive is asked once": func(n *node) {
			tries(n, from(old), earliest, true, true)
			n.reports("b", 2*head, 0)
			n.expectVerdict("b", from(0), Ready)
		},
		"a pruned node serves as deep as it has shown": func(n *node) {
			tries(n, from(old), earliest, false, true)
			tries(n, from(old), old, true, true)
			n.expectVerdict("b", from(old), Ready)
			n.expectVerdict("b", from(old-1), Pending)
			n.expectVerdict("b", from(0), Pruned)
		},
		"a lack is remembered for a minute": func(n *node) {
			tries(n, from(0), earliest, false, true)
			n.wait(minute - 1)
			n.expectVerdict("b", from(0), Pruned)
			n.wait(1)
			tries(n, from(0), earliest, true, true)
		},
		"a failure only briefly": func(n *node) {
			tries(n, from(0), earliest, false, false)
			n.expectVerdict("b", from(0), Pruned)
			n.wait(reportLasts)
			tries(n, from(0), earliest, true, true)
		},
		"a new address proves it again": func(n *node) {
			tries(n, from(0), earliest, true, true)
			n.Forget()
			n.reports("b", head, 0)
			tries(n, from(0), earliest, true, true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, false)
			n.reports("a", head, 0)
			n.reports("b", head, 0)
			scene(n)
		})
	}
}

func TestNewOrderKeepsTheFloor(t *testing.T) {
	n := newNode(t, false)
	n.reports("a", 100, 0)
	n.reports("b", 90, 20*second)
	n.serves()
	n.Use(n.now, []string{"b", "a"}, 0)
	if n.IsOpen(n.now, "b") {
		t.Error("b serves block 90 after block 100")
	}
}

func TestSlotDoesNotUndercutAKnownBlock(t *testing.T) {
	n := newNode(t, false)
	n.Use(n.now, n.usable, 12*second)
	n.reports("b", 100, second)
	n.NoteHeight("a", 102)
	n.serves()
	n.expectVerdict("b", n.atHead(), Pending)
}
