package proxy

import (
	"io"
	"strings"
	"testing"
	"time"
)

func TestSlowUploadArrivesDuringTheWaitForQuota(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		b := newFailoverBench(t, situation{accounts: "main", provider: mayQueue})
		outOfQuota("main", 3*time.Second)(b)
		half := strings.Repeat("x", 50<<10)
		session := b.session("POST /x " + half + half + half)
		session.Content = io.MultiReader(strings.NewReader(half+half), pausingReader(2*time.Second), strings.NewReader(half))
		b.check(t, b.serve(session), "main", "200 main", 3)
	})
}
