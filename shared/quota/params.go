package quota

import (
	"fmt"
	"math/bits"
)

// OnDisconnect is what a node does that does not hear the leader any more.
type OnDisconnect string

// Share goes on earning for Params.Hold and then refuses, Closed refuses after
// Fresh, Open goes on without end: the one of them that may exceed the limit,
// because the leader gives the share away after Hold all the same.
const (
	Share  OnDisconnect = "share"
	Closed OnDisconnect = "closed"
	Open   OnDisconnect = "open"
)

// DefaultHold is ten minutes.
const DefaultHold = 600 * Second

// Params are the parameters of one limit for the whole cluster. The zero value
// refuses all.
type Params struct {
	Num, Den     uint64       // tokens per so many seconds; Den 0 counts as a rate of 0
	Burst        int64        // tokens, 0..1e9
	OnDisconnect OnDisconnect // "" is Share
	Hold         int64        // nanoseconds; 0 is DefaultHold
	Costs
	// Window is the length of a sliding window of Slots tokens, in nanoseconds; 0 = a bucket.
	// Its rate only says who owns which part. It and Burst are the bucket that stands in for
	// the window while nodes take part that know none.
	Window, Slots int64
	// Estimated says that requests reserve estimates. One may be any part of the limit, so the
	// limit counts as thin on any number of nodes.
	Estimated bool
}

// Rate is the rate in nano-tokens per second, rounded down: of one token a day
// that takes 6 millionths, of one a minute 2e-8.
func (p Params) Rate() int64 {
	if p.Den == 0 {
		return 0
	}
	hi, lo := bits.Mul64(p.Num, PerSecond)
	if hi >= p.Den {
		return MaxRate
	}
	quo, _ := bits.Div64(hi, lo, p.Den)
	return int64(min(quo, MaxRate))
}

// Capacity is the burst, or the slots, in micro-tokens.
func (p Params) Capacity() int64 {
	if p.Window > 0 && p.Slots > 0 {
		return min(p.Slots, MaxCapacity/Token) * Token
	}
	return clamp(p.Burst, MaxCapacity/Token) * Token
}

// Owners is how many of so many nodes get a standby share of a thin limit: as many as its
// capacity has a usual request for.
func Owners(capacity, usual int64, nodes int) int {
	return int(max(min(int64(nodes), capacity/usual), 1))
}

// Lease is how long a node may use what it holds, from its last answered report.
func (p Params) Lease() int64 {
	if p.OnDisconnect == Open {
		return Forever
	}
	return p.Reclaim()
}

// Reclaim is how long the leader must not touch a silent node's share, before
// Stretch.
func (p Params) Reclaim() int64 {
	if p.OnDisconnect == Closed {
		return Fresh
	}
	if p.Hold <= 0 {
		return DefaultHold
	}
	return max(p.Hold, Fresh)
}

// Every is the time for one token, or Forever.
func (p Params) Every() int64 {
	rate := p.Rate()
	if rate == 0 {
		return Forever
	}
	return int64(min((Second*PerSecond+uint64(rate)-1)/uint64(rate), uint64(Forever)))
}

// Thin reports whether the limit is too thin to be spread over that many nodes,
// and why. In pieces it would leave fractions of tokens everywhere, so its
// rate earns at the leader, and nodes get whole requests, as stock or when they
// ask: a request waits for the leader instead of being refused wrongly.
// Without a leader nodes use their standby shares.
func Thin(p Params, nodes int) (thin bool, why string) {
	rate, burst, n := p.Rate(), p.Capacity(), int64(max(nodes, 1))
	if !p.IsThin(rate, burst, nodes) {
		return false, ""
	}
	if burst < ThinBurst*n*Token {
		return true, fmt.Sprintf("burst %d is below %d × nodes = %d × %d = %d", burst/Token, ThinBurst, ThinBurst, n, ThinBurst*n)
	}
	need := inFlight(rate) + n*Token
	return true, fmt.Sprintf("burst %d is below rate × (tick + 2 × delay) + nodes = %.6g × 0.06 + %d = %d",
		burst/Token, float64(rate)/PerSecond, n, (need+Token-1)/Token)
}

// ThinBurst is how many tokens of the burst there must be for each node. With fewer
// a node would have no room for its rate that is worth having, beside what the pool
// needs to lend: while the leader is away it would use less than 95 % of its rate.
// Requests do not come evenly: at 0.8 of its rate a bucket for one token refuses 44 % of them,
// one for three 10 %, one for six 2 %.
const ThinBurst = 6

// inFlight is what a rate earns while a report and its answer are under way.
func inFlight(rate int64) int64 {
	tokens, _ := Earned(rate, Tick+2*Delay, 0)
	return tokens
}
