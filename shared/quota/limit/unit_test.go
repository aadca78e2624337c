package limit

import (
	"testing"
	"time"
)

func TestQuotaHasOnlyRegisteredUnits(t *testing.T) {
	for unit, want := range map[string]string{"requests": `;qu="requests"`, "CU": `;apiproxy-unit="CU"`, `C"U`: ""} {
		if got := NewQuota("day", 25, time.Minute, unit).String(); got != `"day";q=25;w=60`+want {
			t.Errorf("%s: %s", unit, got)
		}
	}
}
