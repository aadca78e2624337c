package member

import (
	"maps"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestOnlyNamesThatAreOutOfUseHaveSuccessors(t *testing.T) {
	type names = map[string]string
	var p Periods
	for _, step := range []struct {
		what    string
		renamed names
		inForce []config.Window
		want    names
	}{
		{"a rename", names{"a": "b"}, []config.Window{{Name: "b"}}, names{"a": "b"}},
		{"a second rename", names{"b": "c"}, []config.Window{{Name: "c"}}, names{"a": "c", "b": "c"}},
		{"a former name returns", names{"c": "a"}, []config.Window{{Name: "a"}}, names{"b": "a", "c": "a"}},
		{"a new account takes a former name", names{}, []config.Window{{Name: "a"}, {Name: "b"}}, names{"c": "a"}},
		{"that account is removed", names{}, []config.Window{{Name: "a"}}, names{"c": "a"}},
	} {
		p.Rename(step.renamed, step.inForce)
		if !maps.Equal(p.successors, step.want) {
			t.Fatalf("after %s: %v, want %v", step.what, p.successors, step.want)
		}
	}
}
