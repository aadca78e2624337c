// Package seeded has the parts that the judges scenario, twin and everyday share: the flags that
// choose seeds, the random draws, and the history of a run.
package seeded

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"
)

// Seeds are the seeds that the flags -first and -seeds choose.
type Seeds struct {
	first, count *int
	defaultCount int
}

// Flags defines -first and -seeds. Without -seeds, count seeds run, or a fifth of them under -short.
func Flags(count int) Seeds {
	return Seeds{flag.Int("first", 1, "the first seed"), flag.Int("seeds", 0, "how many seeds to run; 0 is the suite's number"), count}
}

// Run runs a subtest for each seed, named by its number.
func (s Seeds) Run(t *testing.T, test func(t *testing.T, seed int)) {
	count := s.defaultCount
	if testing.Short() {
		count = max(count/5, 1)
	}
	for seed := *s.first; seed < *s.first+cmp.Or(*s.count, count); seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) { test(t, seed) })
	}
}

// Dice is a seeded generator.
type Dice struct{ *rand.Rand }

// NewDice returns one of a seed's independent generators. Give a new kind of draw a stream of its
// own, so that the seeds which tests name keep their meaning.
func NewDice(seed, stream int) Dice {
	return Dice{rand.New(rand.NewPCG(uint64(seed), uint64(stream)))} //nolint:gosec // A run must be repeatable.
}

// OneIn is true with a probability of 1/n.
func (d Dice) OneIn(n int) bool { return d.IntN(n) == 0 }

// UpTo draws a duration below most.
func (d Dice) UpTo(most time.Duration) time.Duration { return time.Duration(d.Int64N(int64(most))) }

// Pick draws one of the choices.
func Pick[T any](d Dice, choices ...T) T { return choices[d.IntN(len(choices))] }
