package turn

import (
	"testing"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/sys/memlimit"
)

func TestDroppedCopyReturnsItsMemory(t *testing.T) {
	var turn Turn
	memory := &memlimit.Memory{Size: 256 << 20}
	turn.Memory.Of, turn.plan, turn.answer.Head = memory, new(Rules), &http1.Response{Body: http1.Chunked}
	turn.plan.Cache.MaxBody, turn.entry.collecting = 200_000, true
	for range 10 {
		turn.Collect(make([]byte, 20_000))
	}
	if memory.Claimed() != 200_000 || cap(turn.entry.body) != 200_000 {
		t.Errorf("%d bytes are claimed for a buffer of %d", memory.Claimed(), cap(turn.entry.body))
	}
	turn.Collect([]byte("too much"))
	if turn.IsCollecting() || memory.Claimed() != 0 || memory.Large() != 0 {
		t.Errorf("%d bytes stay claimed", memory.Claimed())
	}
}
