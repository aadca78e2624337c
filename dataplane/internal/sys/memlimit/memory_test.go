package memlimit

import "testing"

const testBudget = 128 << 20

// memoryOfClaims holds nothing but its claims.
func memoryOfClaims() *Memory {
	m := &Memory{Size: 256 << 20}
	m.SetGauge(Gauge{
		Budget: func() int64 { return testBudget },
		Clock:  func() int64 { return 0 },
		Read:   func() (int64, bool) { return 0, false },
	})
	return m
}

func TestOptionalBuffersLeaveRoomForRequests(t *testing.T) {
	m := memoryOfClaims()
	for range 450 {
		(&Claim{Of: m}).Take(400_000)
	}
	if n := m.Claimed(); n < testBudget/4 || n > testBudget/2 {
		t.Errorf("responses that could be streamed hold %d of %d bytes", n, testBudget)
	}
}

func TestGrowingBodiesDoNotWaitForEachOther(t *testing.T) {
	const bodies, pieces, piece = 60, 64, 64 << 10
	m, read := memoryOfClaims(), map[*Claim]int{}
	for range bodies {
		read[&Claim{Of: m}] = 0
	}
	for range bodies * pieces {
		for c := range read {
			if c.TakeAwaited(piece) {
				read[c]++
			}
			if m.Claimed() > testBudget {
				t.Fatalf("%d bytes are claimed", m.Claimed())
			}
			if read[c] == pieces {
				c.EndAwaiting()
				c.Release()
				delete(read, c)
			}
		}
	}
	if len(read) > 0 {
		t.Errorf("%d bodies never end", len(read))
	}
}

func TestSmallBodyPassesWaitingLargeOnes(t *testing.T) {
	m := memoryOfClaims()
	take := func(n int) bool { return (&Claim{Of: m}).TakeAwaited(n) }
	if got := [...]bool{take(testBudget / 8 * 7), take(1 << 20), take(60_000)}; got != [...]bool{true, false, true} {
		t.Errorf("granted: %v", got)
	}
}

func TestCopiesOfStreamsLeaveRoomForRequestsAndSmallerCopies(t *testing.T) {
	m := memoryOfClaims()
	for _, size := range []int{240_000, 100_000} {
		before := m.Claimed()
		for range 2000 {
			(&Claim{Of: m}).TakeOptional(size)
		}
		if n := m.Claimed(); n < before+testBudget/8 || n > testBudget/5*3 {
			t.Errorf("with those of %d bytes, copies hold %d of %d bytes", size, n, testBudget)
		}
	}
	m.unclaimed.Store(testBudget / 3)
	if !(&Claim{Of: m}).TakeOptional(50_000) {
		t.Error("a small response is not stored beside them")
	}
}

func TestUsualBodyIsStoredBesideSlowDownloads(t *testing.T) {
	m := memoryOfClaims()
	take := func(n int) bool { return (&Claim{Of: m}).TakeOptional(n) }
	for range 60 {
		take(3 << 20)
	}
	m.unclaimed.Store(testBudget / 8) // their connections
	if got := [...]bool{take(1 << 20), take(200_000)}; got != [...]bool{false, true} {
		t.Errorf("granted: %v", got)
	}
}
