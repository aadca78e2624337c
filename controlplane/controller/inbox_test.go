package controller

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
)

func TestInboxKeepsTheNewestOfEachNode(t *testing.T) {
	b := newInbox()
	for i := range 1000 {
		if replaced := b.put("a", fmt.Append(nil, "a ", i)); replaced != (i > 0) {
			t.Errorf("%d replaced another: %t", i, replaced)
		}
		b.put("b", []byte("of b"))
	}
	if got := fmt.Sprintf("%s", b.take(t.Context())); got != "map[a:a 999 b:of b]" {
		t.Error(got)
	}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if more := b.take(over); more != nil {
		t.Errorf("more: %s", more)
	}
	if b.put("a", nil) {
		t.Error("what was taken is still there")
	}
}

// No report is left behind while many come.
func TestInboxWakes(t *testing.T) {
	b := newInbox()
	var nodes sync.WaitGroup
	for n := range 20 {
		nodes.Go(func() {
			for i := range 1000 {
				b.put("node-"+strconv.Itoa(n), []byte(strconv.Itoa(i)))
			}
		})
	}
	for last := 0; last < 20; {
		for _, data := range b.take(t.Context()) {
			if string(data) == "999" {
				last++
			}
		}
	}
	nodes.Wait()
}

func TestInboxKeepsFarewell(t *testing.T) {
	b := newInbox()
	for _, state := range []string{"draining", "gone", "live", "live"} {
		b.put("a", []byte(state))
	}
	if got := fmt.Sprintf("%s", b.take(t.Context())); got != "map[ a:gone a:live]" {
		t.Error(got)
	}
}
