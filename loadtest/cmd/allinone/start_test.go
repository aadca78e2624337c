package main

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/shared/testkit"
)

func TestEmptyControlListenIsRefused(t *testing.T) {
	var told strings.Builder
	if code := run([]string{"--nodes", "1", "--control-listen", ""}, io.Discard, &told); code != 2 || !strings.Contains(told.String(), "--control-listen") {
		t.Errorf("exit code %d: %s", code, &told)
	}
}

// A drained node still serves, but never becomes ready.
func TestStartDoesNotWaitForADrainedNode(t *testing.T) {
	const anyPort = "127.0.0.1:0"
	o := cluster.Options{Nodes: 2, Listen: anyPort, ControlListen: anyPort, ProviderListen: anyPort, Dir: t.TempDir(), LogDir: t.TempDir()}
	o.Node = func(_ int, no *node.Options) { no.DrainDelay = 0 }
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, drains := range []bool{true, false} {
		c, err := cluster.Start(o)
		testkit.Must(t, err)
		if err := c.WaitConverged(ctx, 2); err != nil {
			t.Error(err)
		}
		if drains {
			response, err := http.Post(c.ControlURL()+"/api/v1/nodes/node-2/drain?wait=30s", "application/json", strings.NewReader("{}"))
			testkit.Must(t, err)
			testkit.Must(t, response.Body.Close())
			if response.StatusCode != http.StatusOK {
				t.Errorf("the drain got %s", response.Status)
			}
		}
		testkit.Must(t, c.Stop(ctx))
	}
}
