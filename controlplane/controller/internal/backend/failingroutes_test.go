package backend

import (
	"fmt"
	"testing"

	"apiproxy.internal/shared/wire"
)

func TestFailingRoutesAreListedByUpstream(t *testing.T) {
	reported := map[string][]wire.FailingRoute{"rpc": {{Name: "b"}, {Name: "a"}, {Name: "b"}, {Name: "c", Account: "spare"}}}
	for i := range maxFailingRoutes + 1 {
		reported["web"] = append(reported["web"], wire.FailingRoute{Name: fmt.Sprint(i)})
	}
	if got := fmt.Sprint(routesByUpstream(reported)); got != "map[rpc:[a b] rpc/spare:[c] web:[0 1 2 3 4 5 6 7]]" {
		t.Error(got)
	}
}
