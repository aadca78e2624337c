//go:build scorecard

package scorecard

import (
	"math/rand/v2"
	"sync"
	"time"
	_ "unsafe" // for go:linkname
)

// Nodes draw the jitter of retries from the global generator, which has no seed. Replacing it here
// needs -ldflags=-checklinkname=0, but no hook in the product, so older sources can be measured too.
//
//go:linkname globalRand math/rand/v2.globalRand
var globalRand *rand.Rand

// clockSource derives random numbers from the seed and the virtual time. With one sequence, a row's
// jitter would depend on how many numbers the other rows had drawn.
type clockSource struct {
	mu        sync.Mutex
	seededAt  int64
	generator rand.PCG
}

func (s *clockSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now().UnixNano(); now != s.seededAt {
		s.seededAt = now
		s.generator.Seed(uint64(*seed), uint64(now))
	}
	return s.generator.Uint64()
}

func seedJitter() {
	if globalRand == nil {
		panic("math/rand/v2 has no variable globalRand in this version of Go; adapt jitter_test.go")
	}
	globalRand = rand.New(new(clockSource))
}
