package quota

import (
	"cmp"
	"math"
	"slices"
)

// Costs are what requests cost under a limit, in micro-tokens. The zero value is a token
// each. They change how a limit is divided, never how much it admits, so they may change
// at any time, and nodes and leader need not agree on them.
type Costs struct {
	Usual   int64 // what most requests cost at most; 0 = a token
	Dearest int64 // what one costs at most, but for rare ones; 0 = Usual
}

// One is the usual cost of a request.
func (c Costs) One() int64 {
	if c.Usual <= 0 {
		return Token
	}
	return min(c.Usual, MaxCapacity/ThinBurst)
}

// IsThin is Thin for a rate in nano-tokens per second and a burst in micro-tokens. Too
// small is also what a node, with its part of half of the burst, could not serve two of
// the dearest requests from.
func (c Costs) IsThin(rate, burst int64, nodes int) bool {
	n, one := int64(nodes), c.One()
	return rate > 0 && burst > 0 && n > 1 &&
		(burst/ThinBurst < n*one || burst < inFlight(rate)+n*one || burst/4 < n*c.Dearest)
}

// MaxWaits is how many waiting requests a report names at most. The others are named by
// the next one, a few milliseconds later.
const MaxWaits = 256

// Serve goes through the costs of waiting requests, first come, first served, and says
// what those come to that there is enough for. Each gets all of its cost or nothing. Who
// is then given that sum, and goes through the same list, serves the same requests.
//
// promised is on its way to them: who can be served by that needs no more.
func Serve(waits []int64, promised, there int64) (sum int64) {
	for _, cost := range waits {
		switch {
		case cost <= promised:
			promised -= cost
		case cost <= there:
			there -= cost
			sum += cost
		}
	}
	return sum
}

// DivideByUsage divides standby shares that together hold size usual requests. Node i gets
// parts[i] out of total, and each part holds at least one request. requests[i] is what the node
// has admitted lately, and servable is how many requests all shares could serve in the same time.
//
// The parts are equal unless usage is clearly uneven and a node needs more than that. If there
// are too few for all nodes, the first ones get them. Otherwise each node gets its usage with
// headroom, and the rest goes to the nodes with the fewest parts.
func DivideByUsage(requests []float64, servable float64, size int64) (parts []int64, total int64) {
	const (
		headroom = 1.5
		// The rest is for traffic that moves, and for when the busiest node falls silent.
		mostByUsage = 0.9
		// Finer parts would only cost time.
		enoughParts = 128
		// A product that should be whole must not be rounded down.
		epsilon = 1e-6
	)
	nodes := len(requests)
	parts = make([]int64, nodes)
	if size < 1 || servable <= 0 || !isUneven(requests) || headroom*slices.Max(requests) <= servable/float64(nodes) {
		owners := Owners(size, 1, nodes)
		for i := range min(owners, nodes) {
			parts[i] = 1
		}
		return parts, int64(owners)
	}

	total = min(size, max(enoughParts, 4*int64(nodes)))
	left := total
	order := busiestFirst(requests)
	budget := math.Floor(float64(total)*mostByUsage + epsilon)
	unserved := sumOf(requests)
	for _, i := range order {
		wanted := math.Round(float64(total) * headroom * requests[i] / servable)
		allowed := budget*requests[i]/max(unserved, requests[i], epsilon) + epsilon
		parts[i] = int64(min(wanted, allowed))
		left -= parts[i]
		budget -= float64(parts[i])
		unserved -= requests[i]
	}
	for level := int64(1); left > 0; level++ {
		for _, i := range order {
			if parts[i] < level && left > 0 {
				parts[i]++
				left--
			}
		}
	}
	return parts, total
}

// isUneven reports whether counts of requests differ by more than chance explains.
func isUneven(requests []float64) bool {
	mean := sumOf(requests) / float64(max(len(requests), 1))
	byChance := 3*math.Sqrt(mean) + 2
	return slices.ContainsFunc(requests, func(n float64) bool { return math.Abs(n-mean) > byChance })
}

func sumOf(values []float64) (sum float64) {
	for _, v := range values {
		sum += v
	}
	return sum
}

func busiestFirst(requests []float64) []int {
	order := make([]int, len(requests))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(requests[b], requests[a]) })
	return order
}
