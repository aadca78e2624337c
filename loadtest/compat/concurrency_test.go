//go:build compat

package compat

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

// The rollback follows UPGRADING.md, and leaves a revision with the setting in the history.
func TestMaxConcurrentBetweenUpgradeAndRollback(t *testing.T) {
	const schemaWithSetting = 24
	old := releases[len(releases)-1]
	if !old.canMix() || old.schema >= schemaWithSetting {
		t.Skip("no release without the setting can mix")
	}
	t.Parallel()
	var open atomic.Int64
	upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		defer open.Add(-1)
		if open.Add(1) > 4 {
			w.WriteHeader(http.StatusTooManyRequests)
		}
		time.Sleep(100 * time.Millisecond) //nolint:forbidigo // This is the provider's work.
	}))
	defer upstream.Close()
	c := startCluster(t, old, 1, 3, fmt.Sprintf("providers: {api: {upstream: %q, max_wait: 30s}}", upstream.URL))
	const set, unset = `{"providers":{"api":{"max_concurrent":4}}}`, `{"providers":{"api":{"max_concurrent":null}}}`

	c.replace(current, c.controllers[0], c.nodes[0])
	if r := c.call("PATCH", "/config", set); r.Status/100 != 4 || !strings.Contains(r.Body, "max_concurrent") {
		t.Fatalf("the setting is not refused beside old nodes: %d %s", r.Status, r.Body)
	}
	c.replace(current, c.nodes[1:]...)
	c.Eventually("the setting is in force", func() bool { return c.call("PATCH", "/config?wait=10s", set).Status == http.StatusOK })
	e2e.Together(20, func(i int) {
		if r, err := c.Try("GET", fmt.Sprint(c.nodes[i%3].URL(), "/api/", i), ""); r.Status != http.StatusOK {
			t.Errorf("%v %d %s", err, r.Status, r.Body)
		}
	})

	c.api("PATCH", "/config?wait=10s", unset)
	c.replace(old, c.nodes...)
	c.replace(old, c.controllers...)
	c.api("PATCH", "/config?wait=10s", `{"providers":{"api":{"max_wait":"20s"}}}`)
	for _, n := range c.nodes {
		c.awaitStatus(n.URL()+"/api/x", http.StatusOK)
	}
}
