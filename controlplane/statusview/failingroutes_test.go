package statusview

import (
	"testing"

	"apiproxy.internal/shared/status"
)

func TestCardNamesFailingRoutesInPlaceOfACount(t *testing.T) {
	p := status.Provider{State: "closed", Failures: 1, FailingRoutes: []string{"eth_getBalance"}}
	if got := english.breakerDetail(at, &p); got != "Failing routes, whose requests may wait for a probe: eth_getBalance" {
		t.Error(got)
	}
}
