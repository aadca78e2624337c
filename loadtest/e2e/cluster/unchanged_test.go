package cluster

import (
	"strings"
	"testing"
)

// The nodes have joined after revision 1 was published.
func TestUnchangedPutConfirmsNodes(t *testing.T) {
	t.Parallel()
	c := start(t, 2, "{}")
	r, err := c.Try("PUT", c.ControlURL()+"/api/v1/limits/global?wait=30s", `{"rate":1000,"burst":2000}`, "Authorization", "Bearer "+token)
	if err != nil || !strings.Contains(r.Body, `"unchanged":true,"nodes":2,"applied":2`) {
		t.Errorf("%d %s %v", r.Status, r.Body, err)
	}
}
