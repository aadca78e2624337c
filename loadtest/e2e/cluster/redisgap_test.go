package cluster

import (
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
)

func TestNodeWhoseSubscriptionReturnsServesNothingOverwritten(t *testing.T) {
	r := e2e.StartRedis(t)
	yaml, _ := clustertest.EchoProvider(t)
	b := clustertest.Start(t, 2, yaml, clustertest.EchoKeys(r, "a", "a"))
	b.SharesAt(0)
	b.SharesAt(1)
	b.Copies("/echo/x")
	r.Do("ACL", "SETUSER", "default", "-subscribe")
	r.Do("CLIENT", "KILL", "TYPE", "pubsub")
	published := func() string {
		_, calls, _ := strings.Cut(r.Do("INFO", "commandstats"), "cmdstat_publish:")
		calls, _, _ = strings.Cut(calls, ",")
		return calls
	}
	b.Eventually("the writer is connected again, and tells nobody", func() bool {
		before := published()
		b.Send("PUT", b.URL(0)+"/echo/x", "")
		return published() != before
	})
	b.Have(1, true, "/echo/x")
	want := b.Get(b.URL(0) + "/echo/x").Body
	r.Do("ACL", "SETUSER", "default", "+subscribe")
	b.Eventually("the other node serves the new version", func() bool { return b.Get(b.URL(1)+"/echo/x").Body == want })
}
