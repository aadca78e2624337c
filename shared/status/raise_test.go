package status

import (
	"testing"

	"apiproxy.internal/shared/config"
)

func TestRaiseCommand(t *testing.T) {
	for want, w := range map[string]config.Window{
		"apiproxy config set plans.p.windows.w.limit=10":                                 {Of: "w", Kind: config.Period, Limit: config.Unit},
		"apiproxy config set plans.p.windows.w.limit=10 plans.p.windows.w.shape=rolling": {Of: "w", Kind: config.Bucket, Limit: config.Unit},
	} {
		if got := RaiseCommand("p", w, 10*config.Unit); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
