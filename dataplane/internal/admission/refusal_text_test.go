package admission

import (
	"testing"
	"time"

	"apiproxy.internal/shared/config"
)

func TestRefusalOmitsTheNominalPrice(t *testing.T) {
	w := Window{Kind: config.Period, Exhausted: "spent"}
	for cost, want := range map[config.Units]string{1: "spent: 0 left", config.Unit: "spent: the request costs 1, 0 left"} {
		if got := w.Refusal(cost, 0, time.Unix(0, 0)); got != want+", resets on 1 January at 00:00 UTC" {
			t.Errorf("cost %s: %s", cost, got)
		}
	}
}
