package controller

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestRepeatedWritesDoNotPileUp(t *testing.T) {
	for nodes, flush := range map[int]time.Duration{3: 1500 * time.Millisecond, 10: 250 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			e := queueOnly(maxQueue)
			go e.work(t.Context())
			slow := func(context.Context) error {
				time.Sleep(flush) // virtual
				return nil
			}
			for range 30 {
				for node := range nodes {
					e.store("member", fmt.Sprint(node), slow)
				}
				e.store("closures", "all", slow)
				time.Sleep(time.Second) // virtual
			}
			began, stored := time.Now(), make(chan struct{})
			e.store("member", "new", func(context.Context) error { close(stored); return nil })
			<-stored
			if took, most := time.Since(began), time.Duration(nodes+2)*flush; took > most {
				t.Errorf("%d nodes: a new node is stored after %v, want at most %v", nodes, took, most)
			}
		})
	}
}

func TestNewestWriteTakesThePlaceOfAWaitingOne(t *testing.T) {
	e := queueOnly(2)
	var written []string
	write := func(key, value string) {
		e.store("member", key, func(context.Context) error { written = append(written, key+value); return nil })
	}
	flush := func() {
		for len(e.queue) > 0 {
			(<-e.queue)(t.Context())
		}
	}
	write("a", "1")
	write("b", "1")
	write("c", "1") // The queue is full.
	write("a", "2")
	flush()
	write("c", "2")
	write("a", "3")
	flush()
	if want := []string{"a2", "b1", "c2", "a3"}; !slices.Equal(written, want) {
		t.Errorf("written: %v, want %v", written, want)
	}
}

func queueOnly(size int) *effects {
	return &effects{log: slog.New(slog.DiscardHandler), queue: make(chan func(context.Context), size), waiting: map[storeEntry]func(context.Context){}}
}
