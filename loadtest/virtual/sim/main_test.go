package sim

import (
	"runtime/debug"
	"testing"
)

// A simulation makes much garbage in a small heap.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	debug.SetMemoryLimit(1 << 30)
	m.Run()
}
