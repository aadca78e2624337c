package node

import (
	"strings"
	"testing"
)

func TestNodeID(t *testing.T) {
	for given, want := range map[string]string{
		"node_1-A": "node_1-A", "a.example.com": "a-example-com", strings.Repeat("a", 64): strings.Repeat("a", 64),
		"a b": "", "ä": "", "a/b": "", "a\n": "", strings.Repeat("a", 65): "",
	} {
		o := DefaultOptions()
		o.NodeID = given
		err := o.validate()
		if (want == "" && (err == nil || !strings.Contains(err.Error(), "--node-id"))) || (want != "" && (err != nil || o.NodeID != want)) {
			t.Errorf("%q: %q %v", given, o.NodeID, err)
		}
	}
}
