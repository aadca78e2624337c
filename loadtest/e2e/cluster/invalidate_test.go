package cluster

import (
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cachetest"
	"apiproxy.internal/loadtest/internal/clustertest"
)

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

func TestSharedCacheInRedis(t *testing.T) {
	for name, test := range cachetest.Cases {
		t.Run(name, func(t *testing.T) { test(t, e2e.StartRedis(t)) })
	}
}

func TestWriteInvalidatesOtherNodes(t *testing.T) {
	t.Run("redis", func(t *testing.T) { cachetest.WriteInvalidates(t, clustertest.EchoKeys(e2e.StartRedis(t), "a", "a")) })
	t.Run("external nats", func(t *testing.T) {
		cachetest.WriteInvalidates(t, startNATS(t).use, clustertest.EchoKeys(nil, "a", "a"))
	})
}
