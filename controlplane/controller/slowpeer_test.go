package controller

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go" //nolint:depguard // The test plays a node, which has its own client.

	"apiproxy.internal/shared/testkit/waittest"
)

func TestSlowLeaderDisconnectsItsNodes(t *testing.T) {
	o := options(t, t.TempDir())
	o.NATSSecret = "a-secret-for-the-nodes"
	c := startController(t, o)
	node, err := nats.Connect(c.supervisor.NATSAddr(), nats.UserInfo("a", o.NATSSecret), nats.NoReconnect())
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()

	c.isSlow.Store(true)
	waittest.Until(t, "the node is disconnected", node.IsClosed)
	if reason := <-c.failed; !strings.Contains(reason.Error(), "this controller is slow") {
		t.Errorf("the term has ended with: %v", reason)
	}
}
