package cluster

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

// Three nodes share a user's allowance under three controllers, also after the leader is killed.
func TestExcessWithThreeControllers(t *testing.T) {
	e2e.Slow(t)
	// The margin is for a busy machine, and equals 3 s without reports. Nodes that share nothing would serve all requests.
	const burst, excess, margin, requests = 20, 2, 9, 36
	upstream := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	yaml := fmt.Sprintf("providers: {api: {upstream: %q, per_user: {rate: 20/h, burst: 20}}}", upstream.URL)
	c := rig.StartForTest(t, rig.Options{Seed: e2e.Document(t, yaml).JSON(), Token: clustertest.Token, Secret: "shared"}, 3, 3)
	client := e2e.NewClient(t)
	scan := func(user string, count, least, most int) {
		t.Helper()
		rig.Must(t, c.AwaitNodes(t.Context(), len(c.Nodes)))
		served := 0
		for i := range count {
			url := fmt.Sprintf("%s/api/%s/%d", c.Nodes[i%len(c.Nodes)].URL(), user, i)
			response, err := client.Try(http.MethodGet, url, "", "X-Forwarded-User", user)
			if err == nil && response.Status == http.StatusOK {
				served++
			} else if !strings.Contains(response.Body, `"limit":"per_user"`) {
				t.Errorf("%s: status %d, error %v: %s", user, response.Status, err, response.Body)
			}
			rig.Sleep(t.Context(), time.Second/3)
		}
		t.Logf("%s: %d of %d requests were served", user, served, count)
		if served < least || served > most {
			t.Errorf("%s: want %d to %d", user, least, most)
		}
	}
	scan("first", requests, burst, burst+excess+margin)

	doc, err := c.Controllers[0].Status(t.Context())
	if err != nil || len(doc.Controllers) == 0 {
		t.Fatalf("the status names no leader: %v", err)
	}
	leader := slices.IndexFunc(c.Controllers, func(s *rig.Server) bool { return s.Addr == doc.Controllers[0].Address })
	c.Controllers[leader].Kill()
	scan("second", requests, burst, burst+excess+margin)
	scan("first", 6, 0, len(c.Nodes)) // Each node may have refilled one request.
}
