package config

import (
	"slices"
	"testing"
	"time"
)

// The presets without a plan are the default providers, which refuse at once as they always did.
func TestPresetsWithAPlanWait(t *testing.T) {
	for _, name := range Catalog() {
		p, want := presetProvider(name), Duration(5*time.Second)
		if _, isDefault := Default().Providers[name]; isDefault {
			want = 0
		}
		if p.MaxWait != want {
			t.Errorf("%s: max_wait %v, want %v", name, p.MaxWait, want)
		}
	}
}

func TestMaxWaitAndOlderNodes(t *testing.T) {
	for own, want := range map[string]struct {
		wait     time.Duration
		withheld bool
	}{
		"":                {0, true},
		", max_wait: 0s":  {0, false},
		", max_wait: 10s": {10 * time.Second, false}, // the operator's own value needs newer nodes
	} {
		doc, _, err := Parse([]byte("providers: {api: {preset: etherscan-free" + own + "}}"))
		if err != nil {
			t.Fatal(err)
		}
		older, withheld := doc.WithBuiltInsFor(SchemaPlans)
		if got := time.Duration(older.Providers["api"].MaxWait); got != want.wait || slices.Contains(withheld, "providers.api.max_wait") != want.withheld {
			t.Errorf("%q: max_wait %v without %v", own, got, withheld)
		}
	}
}
