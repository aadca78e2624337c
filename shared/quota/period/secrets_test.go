package period

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

func TestWhichAccountASecretContinuesAt(t *testing.T) {
	owner := func(name, upstream string, secrets ...string) quota.Owner {
		return quota.Owner{Window: name + "/month", Account: name, Keys: []string{name}, Upstreams: []string{upstream}, Secrets: secrets}
	}
	removed := owner("a", "geo", "one")
	for name, row := range map[string]struct {
		before, after quota.Owner
		want          int
	}{
		"a new account":                   {owner("b", "geo"), owner("b", "geo", "one"), 0},
		"a new account at another API":    {owner("b", "places"), owner("b", "places", "one"), -1},
		"an account that had the secret":  {owner("b", "geo", "one"), owner("b", "geo", "one"), -1},
		"an account that had another one": {owner("b", "geo", "two"), owner("b", "geo", "one"), -1},
	} {
		if got := Successors([]quota.Owner{removed, row.before}, []quota.Owner{row.after}); got[0] != row.want || got[1] != 0 {
			t.Errorf("%s: got %v, want [%d 0]", name, got, row.want)
		}
	}
}
