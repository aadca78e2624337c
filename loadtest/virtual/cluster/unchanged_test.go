package cluster

import (
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
)

// The nodes have joined after revision 1 was published.
func TestUnchangedPutConfirmsNodes(t *testing.T) { e2e.Virtual(t, testUnchangedPutConfirmsNodes) }

func testUnchangedPutConfirmsNodes(t *testing.T) {
	c := start(t, 2, "{}")
	r, err := c.Try("PUT", c.ControlURL()+"/api/v1/limits/global?wait=30s", `{"rate":1000,"burst":2000}`, "Authorization", "Bearer "+clustertest.Token)
	if err != nil || !strings.Contains(r.Body, `"unchanged":true,"nodes":2,"applied":2`) {
		t.Errorf("%d %s %v", r.Status, r.Body, err)
	}
}
