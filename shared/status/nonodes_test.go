package status

import "testing"

func TestClusterWhoseNodesHaveAllLeftNeedsAttention(t *testing.T) {
	f := finder{doc: &Document{Nodes: []Node{{State: Gone, Left: true}}}}
	f.findOutages()
	if len(f.found) != 1 || f.found[0].Kind != "no_nodes" {
		t.Errorf("the problems are %+v", f.found)
	}
}
