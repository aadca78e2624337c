package cluster

import (
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/cluster"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
)

// A write at one node removes the copy in another node's own cache, and no other.
func TestWriteInvalidatesOtherNodes(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T, changes ...func(*cluster.Options)) {
		yaml, _ := clustertest.EchoProvider(t)
		b := start(t, 2, yaml, changes...)
		b.SharesAt(0)
		b.SharesAt(1)
		b.Get(b.URL(1) + "/echo/other")
		for i := range 50 {
			if got := b.Get(b.URL(1) + "/echo/x").Body; !strings.HasSuffix(got, fmt.Sprint(" ", i)) {
				t.Fatalf("after %d writes: %s", i, got)
			}
			b.Send("PUT", b.URL(0)+"/echo/x", "")
		}
		if got := b.Get(b.URL(1) + "/echo/other").Body; !strings.HasSuffix(got, " 0") {
			t.Errorf("another resource was invalidated: %s", got)
		}
	}
	each(t, func(t *testing.T, r *e2e.Redis) { test(t, clustertest.EchoKeys(r, "a", "a")) })
	t.Run("different keys", func(t *testing.T) { test(t, clustertest.EchoKeys(nil, "a", "c")) })
	t.Run("external nats", func(t *testing.T) { test(t, startNATS(t).use, clustertest.EchoKeys(nil, "a", "a")) })
}

// Standalone nodes on one Redis share if and only if their keys are equal.
func TestStandaloneNodesShareByKey(t *testing.T) {
	t.Parallel()
	yaml, _ := clustertest.EchoProvider(t)
	c := e2e.Start(t, 3, yaml, clustertest.EchoKeys(e2e.StartRedis(t), "a", "c", "a"))
	b := &bench{clustertest.NewBench(c)}
	for i, want := range []string{"/x a 0", "/x c 1", "/x a 0"} {
		b.SharesAt(i)
		if got := b.Get(b.URL(i) + "/echo/x").Body; got != want {
			t.Errorf("node %d: %q, want %q", i, got, want)
		}
		b.Send("PUT", b.URL(i)+"/echo/other", "") // so that a new response differs
	}
}
