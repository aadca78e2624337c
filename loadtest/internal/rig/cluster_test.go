package rig

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"go.uber.org/goleak"

	"apiproxy.internal/shared/testkit"
	"apiproxy.internal/shared/testkit/waittest"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		Clean()
		os.Exit(code)
	}))
}

// withUpstream has a seed whose provider "up" responds with 200.
func withUpstream(t *testing.T) Options {
	upstream := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(upstream.Close)
	return Options{
		Seed:  fmt.Appendf(nil, "providers: {up: {upstream: %q}}", upstream.URL),
		Token: "token-of-the-rig-tests", Secret: "secret-of-the-rig-tests",
	}
}

func get(s *Server, target string) Response {
	return NewConnections(s.Addr, 1).Send("GET", target, "", "Connection", "close")
}

func awaitServing(t *testing.T, s *Server) {
	t.Helper()
	waittest.Until(t, s.Name+" serves", func() bool { return get(s, "/up/x").Status == http.StatusOK })
}

func TestServersKeepAddressAndData(t *testing.T) {
	t.Parallel()
	for _, controllers := range []int{0, 1, 3} {
		t.Run(fmt.Sprint(controllers, " controllers"), func(t *testing.T) {
			t.Parallel()
			c := NewForTest(t, withUpstream(t), controllers, 1)
			n := c.Nodes[0]
			n.OwnID = true
			testkit.Must(t, c.Start())
			awaitServing(t, n)
			if controllers > 0 {
				testkit.Must(t, c.AwaitNodes(t.Context(), 1))
			}
			id := n.ID()
			n.Kill()
			testkit.Must(t, n.Start())
			awaitServing(t, n)
			if n.ID() != id {
				t.Errorf("the node was %s, and is %s now", id, n.ID())
			}
			c.Close()
			for _, s := range append(c.Controllers, n) {
				if s.Running() {
					t.Errorf("%s outlives its cluster", s.Name)
				}
			}
		})
	}
}
