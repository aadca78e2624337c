package commands

import (
	"slices"
	"testing"
)

func TestChangedRules(t *testing.T) {
	got := changedRules([]byte(`[{"rpc":"a"},{"cost":1}]`), []byte(`[{"rpc":"a"},{"cost":2}]`))
	if !slices.Equal(got, []string{`- {"cost":1}`, `+ {"cost":2}`}) {
		t.Error(got)
	}
}
