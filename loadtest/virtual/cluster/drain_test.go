package cluster

import (
	"net/http"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// A node that an operator takes out of service tells load balancers and clients to leave, and
// serves what comes all the same. It stays so when the controller is replaced.
func TestOperatorDrainsANode(t *testing.T) { e2e.Virtual(t, testOperatorDrainsANode) }

func testOperatorDrainsANode(t *testing.T) {
	b := start(t, 2, "{}")
	id := b.Nodes[0].ID()
	is := func(state string, ready int, leaves bool) {
		t.Helper()
		b.Eventually(id+" is "+state, func() bool {
			return b.Get(b.URL(0)+"/ready").Status == ready && b.Controller.Status().Nodes[0].State == state
		})
		resp, err := (&http.Client{Transport: b.Transport}).Get(b.URL(0) + "/zerion/test")
		rig.Must(t, err)
		_ = resp.Body.Close()
		if resp.StatusCode != 200 || resp.Close != leaves {
			t.Errorf("%s: %d, the client is asked to leave: %t", state, resp.StatusCode, resp.Close)
		}
		if other := b.Get(b.URL(1) + "/ready"); other.Status != 200 {
			t.Errorf("the other node: %d", other.Status)
		}
	}
	order := func(order string) string { return b.API("POST", "/api/v1/nodes/"+id+"/"+order+"?wait=30s", "{}").Body }
	if said := order("drain"); !strings.Contains(said, `"state":"draining"`) {
		t.Error(said)
	}
	is(status.Draining, 503, true)
	rig.Must(t, b.StopController(t.Context()))
	rig.Must(t, b.StartController())
	is(status.Draining, 503, true)
	order("resume")
	is(status.Live, 200, false)
}
