package commands

import (
	"strings"
	"testing"

	"apiproxy.internal/shared/status"
)

func TestStatusShowsAdvice(t *testing.T) {
	advice := status.NewAdvice("too_few_slots", "zerion/default/second")
	advice.Nodes = []string{"node-4", "node-5"}
	advice.Detail = "(2 of 5 nodes would refuse requests)"
	doc := status.Document{Nodes: []status.Node{{State: status.Live}}, Advice: []status.Problem{advice}}
	var out strings.Builder
	if err := drawTo(&out, func(to *table) { drawGlance(to, &doc) }); err != nil {
		t.Fatal(err)
	}
	const want = `
Everything works.

If the controller stopped, this limit would be too small to split among all nodes: zerion/default/second (2 of 5 nodes would refuse requests)
  Affected nodes: node-4, node-5
  Run fewer nodes, choose a larger plan, or run three controllers. For a rate_limit, a larger burst helps too.
`
	if out.String() != want {
		t.Errorf("got:%swant:%s", &out, want)
	}
}

func TestStatusShortensListsOfNodes(t *testing.T) {
	advice := status.NewAdvice("node_unencrypted", strings.Fields("a b c d e f g")...)
	advice.Nodes = strings.Fields("a b c d e f g h")
	var out strings.Builder
	err := drawTo(&out, func(to *table) { drawGlance(to, &status.Document{Advice: []status.Problem{advice}}) })
	if err != nil || !strings.Contains(out.String(), ": a, b, c, d, e, f and 1 more\n  Affected nodes: a, b, c, d, e, f and 2 more\n") {
		t.Errorf("%v: %s", err, &out)
	}
}
