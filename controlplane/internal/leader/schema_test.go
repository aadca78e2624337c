package leader

import (
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

func TestSchemaOfNode(t *testing.T) {
	const epoch = 7
	for name, c := range map[string]struct {
		node node
		want int
	}{
		"not heard":                 {node{}, 0},
		"reports its level":         {node{stats: &wire.Stats{Schema: 9}}, 9},
		"has not heard this leader": {node{stats: &wire.Stats{}, last: wire.Report{Epoch: epoch - 1}}, 0},
		"stays with JSON":           {node{stats: &wire.Stats{}, last: wire.Report{Epoch: epoch}}, config.SchemaFirst},
		"switches to binary":        {node{stats: &wire.Stats{}, last: wire.Report{Head: wire.Head{Binary: true}, Epoch: epoch}}, config.SchemaPlans},
		"uses accounts":             {node{stats: &wire.Stats{Usage: []wire.Usage{{}}}, last: wire.Report{Epoch: epoch}}, config.SchemaPlans},
	} {
		if got := c.node.schema(epoch); got != c.want {
			t.Errorf("%s: level %d, want %d", name, got, c.want)
		}
	}
}
