package status

import (
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

func TestAdoptingIsAdvisedOnceAllNodesAreUpgraded(t *testing.T) {
	upgraded := Member{Node{State: Live}, &wire.Stats{Mode: Leased, Schema: config.SchemaLevel()}}
	older := &wire.Stats{Mode: Leased, Schema: config.SchemaLevel() - 1}
	for name, row := range map[string]struct {
		other Member
		want  int
	}{
		"all are upgraded":       {upgraded, 3},
		"an older node runs":     {Member{Node{State: Live}, older}, 0},
		"a node has no report":   {Member{Node{State: Live}, nil}, 0},
		"an older node has left": {Member{Node{State: Gone, Left: true}, older}, 3},
	} {
		doc := Summarize(Cluster{Members: []Member{upgraded, row.other}})
		doc.Adoptable = []Adoptable{{Plan: "a"}, {Provider: "b", Preset: "b"}, {Provider: "c", Possible: []string{"c"}}}
		got := doc.FindProblems()
		if len(got) != row.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
