package broker

import (
	"testing"

	"apiproxy.internal/shared/testkit/waittest"
)

func TestDisconnectedNodesMayReturn(t *testing.T) {
	s := open(t, Options{Listen: "127.0.0.1:0", Secret: secret})
	node := s.node("a")
	s.server.DisconnectNodes()
	waittest.Until(t, "the node is disconnected", node.IsClosed)
	if !s.Connected() || !s.node("a").IsConnected() {
		t.Error("the controller or a node that knows only this server is locked out")
	}
}
