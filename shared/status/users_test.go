package status

import (
	"slices"
	"testing"

	"apiproxy.internal/shared/wire"
)

func TestAdviceOfUnnamedUsers(t *testing.T) {
	for name, row := range map[string]struct {
		otherNode wire.ProviderStats
		want      []string
	}{
		"has seen a user":        {wire.ProviderStats{Name: "api", UsersNamed: new(true)}, nil},
		"has seen one elsewhere": {wire.ProviderStats{Name: "other", UsersNamed: new(true)}, []string{"api"}},
		"is idle":                {wire.ProviderStats{Name: "api"}, []string{"api"}},
	} {
		var got []string
		for _, advice := range adviseOfUnnamedUsers([]Member{
			{Stats: &wire.Stats{Providers: []wire.ProviderStats{{Name: "api", UsersNamed: new(false)}}}},
			{Stats: &wire.Stats{Providers: []wire.ProviderStats{row.otherNode}}},
		}) {
			got = append(got, advice.Subjects...)
		}
		if !slices.Equal(got, row.want) {
			t.Errorf("the other node %s: advice for %v, want %v", name, got, row.want)
		}
	}
}
