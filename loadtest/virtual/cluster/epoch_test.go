package cluster

import (
	"context"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

// The store is lost when the nodes have obeyed later leaders than a new one counts:
// it leads again above them, and they are leased and served as before.
func TestStoreLostSomeEpochsLater(t *testing.T) { e2e.Virtual(t, testStoreLostSomeEpochsLater) }

func testStoreLostSomeEpochsLater(t *testing.T) {
	b := start(t, 2, clustertest.HighLimits)
	stop := func() {
		rig.Must(t, b.StopController(context.Background()))
	}
	again := func() {
		rig.Must(t, b.StartController())
		b.Converged(2)
	}
	for range 2 {
		stop()
		again()
	}
	const epoch = "api_proxy_control_epoch"
	if got := b.Metric(b.ControlURL(), epoch); got != 3 {
		t.Fatalf("epoch %v after three starts", got)
	}
	stop()
	b.forget(t)
	again() // the nodes notice only after a while that they are not answered
	b.Eventually("an epoch after those that the nodes know", func() bool { return b.Metric(b.ControlURL(), epoch) > 3 })
	b.Converged(2)
	for i := range b.Nodes {
		b.Eventually("a request is served", func() bool { return b.Get(b.URL(i)+"/zerion/test").Status == 200 })
	}
	if n := strings.Count(b.Log("controller", "control.log"), "starting a newer epoch"); n != 1 {
		t.Errorf("it was said %d times", n)
	}
}
