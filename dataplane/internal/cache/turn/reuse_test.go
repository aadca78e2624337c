package turn

import "testing"

// The next request may wait long for a stalled provider, and no budget counts the buffers that it inherits.
func TestNextRequestInheritsNoLargeBuffer(t *testing.T) {
	for size, isKept := range map[int]bool{30_000: true, 300_000: false} {
		var turn Turn
		turn.batch.parsed = true
		buffers := []*[]byte{&turn.batch.bodies, &turn.batch.joined, &turn.entry.body, &turn.decoded}
		for _, b := range buffers {
			*b = make([]byte, size)
		}
		turn.Clear()
		for i, b := range buffers {
			if (cap(*b) > 0) != isKept {
				t.Errorf("buffer %d has %d bytes after a response of %d", i, cap(*b), size)
			}
		}
	}
}
