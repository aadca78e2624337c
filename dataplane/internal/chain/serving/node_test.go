package serving

import (
	"fmt"
	"strings"
	"testing"
)

const (
	ms = second / 1000
	// Each test starts at this instant.
	start = 60 * minute
)

// node drives a State with the upstreams a, b and c, in that order.
type node struct {
	State
	t   *testing.T
	now int64
}

func newNode(t *testing.T, isClustered bool) *node {
	n := &node{State: New(isClustered), t: t, now: start}
	n.Use(n.now, []string{"a", "b", "c"}, 0)
	n.Review(n.now, n.usable, false)
	return n
}

// play runs each scene on a node without peers.
func play(t *testing.T, scenes map[string]func(n *node)) {
	for name, scene := range scenes {
		t.Run(name, func(t *testing.T) { scene(newNode(t, false)) })
	}
}

func (n *node) wait(span int64) { n.now += span }

// reports lets an upstream respond within a millisecond. age is that of its block.
func (n *node) reports(name string, height uint64, age int64) {
	n.respond(name, Report{Height: height, MadeAt: n.now - age})
}

func (n *node) fails(name string) { n.respond(name, Report{MadeAt: Never}) }

func (n *node) respond(name string, got Report) {
	n.TakeRequests(n.now)
	got.SentAt = n.now + 1
	n.wait(ms)
	n.NoteReport(n.now, name, got, false)
}

// serves lets a caller get a response from the serving upstream.
func (n *node) serves() {
	n.wait(ms)
	n.Release(n.now, n.Serving(), nil)
}

// failsOver lets a serve block 100 and fail. b has block 99, and takes over.
func (n *node) failsOver() {
	n.reports("a", 100, second)
	n.serves()
	n.fails("a")
	n.reports("b", 99, 2*second)
}

func (n *node) atHead() *Need { return &Need{AtHead: true, Arrived: n.now, Since: n.now} }

func (n *node) expectVerdict(name string, need *Need, want Verdict) {
	n.t.Helper()
	if got := n.Admit(n.now, name, need); got != want {
		n.t.Errorf("%s has verdict %d, want %d", name, got, want)
	}
}

func (n *node) expectRelease(name string, need *Need, want bool) {
	n.t.Helper()
	if got, _ := n.Release(n.now, name, need); got != want {
		n.t.Errorf("the response of %s is released: %v, want %v", name, got, want)
	}
}

func (n *node) expectTerm(serving string, reason Reason) {
	n.t.Helper()
	if n.Serving() != serving || n.Term().Reason != reason {
		n.t.Errorf("%s serves for reason %q, want %s and %q", n.Serving(), n.Term().Reason, serving, reason)
	}
}

// expectRequests takes the due requests. Each is an upstream's name, or NAME@BLOCK for receipts.
func (n *node) expectRequests(want string) {
	n.t.Helper()
	var got []string
	requests := n.TakeRequests(n.now)
	for _, name := range n.usable {
		for _, r := range requests {
			if r.Upstream == name {
				got = append(got, strings.TrimSuffix(fmt.Sprintf("%s@%d", name, r.Block), "@0"))
			}
		}
	}
	if strings.Join(got, " ") != want {
		n.t.Errorf("requests %q, want %q", got, want)
	}
}
