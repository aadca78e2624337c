//go:build !race

package socket

import (
	"io"
	"testing"
)

func TestAllocations(t *testing.T) {
	c, peer := connect(t)
	go func() { _, _ = io.Copy(peer, struct{ io.Reader }{peer}) }()
	b := make([]byte, 1)
	if got := testing.AllocsPerRun(1000, func() {
		if !c.IsQuiet() {
			t.Fatal("not quiet")
		}
		c.AwaitAnswer()
		_, _ = c.Write(b)
		_, _ = c.Read(b)
	}); got != 0 {
		t.Errorf("an exchange allocates %v times, want 0", got)
	}
	_ = peer.Close()
}
