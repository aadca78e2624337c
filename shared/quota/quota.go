// Package quota is what nodes and leader say to each other about one limit:
// plain values, the parameters of a limit, and the few rules that both sides
// must compute alike. No I/O, no state, no clock.
//
// The packages below it are the quota system, with both sides of each limit. None of them does I/O. An arrow
// points to what a package calls:
//
//	node:    admission ──▶ lease       holds the node's share of a limit, and its queue
//	                       ▲   └─▶ limit   token buckets
//	                       member      sends reports, and applies the responses
//	                       ║ NATS
//	leader:                leader ──▶ ledger   divides one rate among the nodes
//	                              └─▶ period   divides one total, such as a month, and paces it
//	both:    perclient     limits each client address and each end user
//
// On a standalone node, admission/totals calls period itself.
//
// A limit of rate R and burst B is one token bucket that is kept in pieces. A
// piece is a Holding: it earns Rate, and holds at most Capacity of tokens. The
// pieces of all nodes, the leader's pool and what is on its way between them
// add up to exactly R and B, at every moment. Whoever hands something over has
// it no longer when the message leaves, and the other has it when the message
// arrives. So no window of length T can see more than B + R×T admissions: what
// it uses was there at its beginning, at most B, or was earned in it.
//
// Messages are lost, repeated and reordered. Therefore they carry no amounts
// but the Sum of all amounts handed over so far; the receiver takes the
// difference to what it has seen. A lost message is made good by the next one,
// a repeated or late one changes nothing.
//
// Units: tokens in millionths (micro-tokens), rates in nano-tokens per second,
// demand in micro-tokens per second, times and durations in nanoseconds.
//
// A request may cost several tokens or a part of one (all amounts are
// micro-tokens), and a limit may belong to anything: the caller names it.
package quota

import "math/bits"

// The units.
const (
	Token     = 1_000_000     // one token in micro-tokens
	PerSecond = 1_000_000_000 // one token per second in nano-tokens per second
	Second    = 1_000_000_000 // in nanoseconds

	MaxRate     = 1_000_000_000 * PerSecond
	MaxCapacity = 1_000_000_000 * Token
	// MaxDemand is the most that a node is believed to want, in micro-tokens per
	// second: a thousand nodes of it add up without overflow.
	MaxDemand = 1_000_000_000 * Token
)

// Forever is the duration of what does not end.
const Forever int64 = 1<<63 - 1

const (
	// Tick is the interval of reports. Half of it halves the tokens that lie
	// where they are not needed, and doubles the messages.
	Tick = Second / 20
	// IdleTick is that of a node without requests: three fit into StandbyAfter.
	IdleTick = 6 * Tick
	// RenewStandby is the time after which the next report is answered, to renew a standby share.
	RenewStandby = 4*Tick - Tick/2
	// Delay is the greatest one-way delay that is usual. A greater one costs
	// utilisation, never exactness.
	Delay = 5 * Second / 1000
	// Fresh is how long an answer may take, counted by the node from the report
	// that it answers, and how long a node without an answer keeps tokens that
	// it could not earn again by itself soon (see Holding.Aged).
	Fresh = 2 * Second
	// StandbyAfter is the silence after which a node uses its standby share, counted from when
	// it received the last answer.
	StandbyAfter = Second
	// Drift is by how much the clocks of two machines may differ in speed, as a
	// divisor: 1/1000.
	Drift = 1000
)

// Stretch is d on the fastest of our clocks when the slowest shows d: who waits
// for another's deadline waits so much longer.
func Stretch(d int64) int64 {
	if d > Forever-d/Drift-1 {
		return Forever
	}
	return d + d/Drift + 1
}

// Holding is a piece of a limit.
type Holding struct {
	Rate     int64 `json:"r,omitempty"` // nano-tokens per second that it earns
	Capacity int64 `json:"w,omitempty"` // micro-tokens that it may hold
}

// Aged is what is left of a holding without an answer for Fresh: room to earn
// into for a third of a second, or as much as the leader said to keep, up to ThinBurst requests,
// and no more tokens than that. The rest was for a burst, and a burst is over by
// then; the leader may use it elsewhere. A node passes the newest Answer.Reserve. The leader, who cannot know
// which answer was the newest to arrive, passes the most. one is the usual cost of a request;
// the leader passes the highest that it has told.
func (h Holding) Aged(keep, one int64) Holding {
	if h.Rate == 0 {
		return Holding{}
	}
	return Holding{h.Rate, min(h.Capacity, max(Refill(h.Rate), min(keep, ThinBurst*one), one))}
}

// Refill is the room that a rate needs in order to lose nothing between two
// reports: 0.3 s of it, rounded up.
func Refill(rate int64) int64 { return (rate/1000*3 + 9) / 10 }

// Beside is the room that a node keeps empty beside its tokens while it has plenty:
// 0.1 s of its rate, two reports. The leader gives more in time, as long as there is any.
func Beside(rate int64) int64 { return Refill(rate) / 3 }

// Sum is all that one side has handed to the other so far. Sums wrap around:
// only differences count, and they are small.
type Sum struct {
	Rate     uint64 `json:"r,omitempty"`
	Capacity uint64 `json:"w,omitempty"`
	Tokens   uint64 `json:"t,omitempty"`
}

// Part is one handing over: Tokens <= Capacity.
type Part struct {
	Holding
	Tokens int64
}

// Plus is the sum with p handed over too.
func (s Sum) Plus(p Part) Sum {
	return Sum{s.Rate + uint64(p.Rate), s.Capacity + uint64(p.Capacity), s.Tokens + uint64(p.Tokens)}
}

// Minus is what was handed over between old and s.
func (s Sum) Minus(old Sum) Part {
	return Part{
		Holding{int64(s.Rate - old.Rate), int64(s.Capacity - old.Capacity)},
		int64(s.Tokens - old.Tokens),
	}
}

// Possible reports whether p can be part of a limit at all. Whoever finds an
// impossible part ignores the message.
func (p Part) Possible() bool {
	return p.Holding.Possible() && p.Tokens >= 0 && p.Tokens <= p.Capacity
}

// Possible reports whether h can be part of a limit at all.
func (h Holding) Possible() bool {
	return h.Rate >= 0 && h.Rate <= MaxRate && h.Capacity >= 0 && h.Capacity <= MaxCapacity
}

// Earned is what a rate >= 0 earns in a time, in whole micro-tokens, and the
// rest in millionths of a millionth of one, to be given to the next call.
func Earned(rate, elapsed, rest int64) (tokens, left int64) {
	const unit = Second * PerSecond / Token
	if rate <= 0 || elapsed <= 0 {
		return 0, rest
	}
	hi, lo := bits.Mul64(uint64(rate), uint64(elapsed))
	lo, carry := bits.Add64(lo, uint64(rest), 0)
	if hi += carry; hi >= unit {
		return MaxCapacity, 0
	}
	quo, rem := bits.Div64(hi, lo, unit)
	return int64(min(quo, MaxCapacity)), int64(rem)
}

// TimeFor is how long a rate takes to earn so many micro-tokens; Forever if it does not.
func TimeFor(tokens, rate int64) int64 {
	if tokens <= 0 {
		return 0
	}
	hi, lo := bits.Mul64(uint64(tokens), Second*PerSecond/Token)
	if rate <= 0 || hi >= uint64(rate) {
		return Forever
	}
	quo, _ := bits.Div64(hi, lo, uint64(rate))
	return int64(min(quo, uint64(Forever-1))) + 1
}
