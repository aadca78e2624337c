package totals

import (
	"fmt"
	"math"
)

// A scene is traffic in steps of a minute. Keys are polled about every two minutes, and are fresh for one.

const (
	dayMinutes = 24 * 60
	maxAge     = 30 // minutes
	mostKeys   = 32
)

// minute is the traffic of one step.
type minute struct {
	polled uint32 // a bit for each key
	unique int    // requests that do not repeat
}

// shape says how many keys are polled in a minute of the scene.
type shape struct {
	name string
	keys func(m int) float64
	// job is how many requests that do not repeat are sent in each minute from 00:05 to 00:10.
	job int
}

func hours(keys, from, to, otherwise float64) func(int) float64 {
	return func(m int) float64 {
		if hour := float64(m%dayMinutes) / 60; hour >= from && hour < to {
			return keys
		}
		return otherwise
	}
}

func sum(a, b func(int) float64) func(int) float64 {
	return func(m int) float64 { return a(m) + b(m) }
}

func every(keys float64, interval, length int) func(int) float64 {
	return func(m int) float64 {
		if m%interval < length {
			return keys
		}
		return 0
	}
}

func wave(mean, swing float64, lowest, length int) func(int) float64 {
	return func(m int) float64 {
		return mean - swing*math.Cos(float64(m%dayMinutes-lowest)*2*math.Pi/float64(length))
	}
}

func ramp(from, to float64) func(int) float64 {
	return func(m int) float64 { return from + (to-from)*float64(m%dayMinutes)/dayMinutes }
}

// tunedShapes are those with which the rule's constants were chosen.
var tunedShapes = []shape{
	{name: "steady", keys: hours(6, 0, 24, 0)},
	{name: "office", keys: hours(10, 8, 18, 0)},
	{name: "office and night", keys: hours(8, 8, 18, 1)},
	{name: "evening", keys: hours(12, 18, 24, 0)},
	{name: "morning", keys: hours(8, 6, 10, 0)},
	{name: "wave", keys: wave(6, 4.5, 180, dayMinutes)},
	{name: "bursts", keys: every(15, 120, 10)},
	{name: "one burst", keys: hours(10, 12, 12.5, 0)},
	{name: "growth", keys: ramp(2, 10)},
	{name: "two peaks", keys: sum(hours(8, 7, 10, 0), hours(10, 19, 23, 1))},
	{name: "job", keys: hours(3, 0, 24, 0), job: 20},
}

// otherShapes had no part in that choice.
var otherShapes = []shape{
	{name: "night shift", keys: hours(2, 6, 22, 14)},
	{name: "lunch break", keys: sum(hours(18, 9, 12, 0), hours(18, 13, 17, 2))},
	{name: "trading hours", keys: sum(hours(20, 14.5, 21, 3), hours(9, 14.5, 15.5, 0))},
	{name: "decline", keys: ramp(16, 1)},
	{name: "three waves", keys: wave(9, 8, 60, 480)},
	{name: "hourly", keys: every(25, 60, 6)},
	{name: "three shifts", keys: every(13, 480, 200)},
	{name: "late step", keys: hours(11, 15, 24, 5)},
	{name: "office and job", keys: hours(7, 9, 17, 2), job: 9},
}

// arrival says how a shape's keys are polled.
type arrival int

const (
	inStep arrival = iota
	atRandom
	// withUnique adds requests that do not repeat. They cost as much as the keys do at maxAge.
	withUnique
)

func (a arrival) String() string { return [...]string{"in step", "at random", "with unique"}[a] }

// random is a linear congruential generator, so that scenes never change with Go's library.
type random uint64

func (r *random) float() float64 {
	*r = *r*6364136223846793005 + 1442695040888963407
	return float64(*r>>11) / (1 << 53)
}

// traffic draws so many minutes of a shape.
func (s shape) traffic(a arrival, number, minutes int) []minute {
	r := random(number*1008 + min(int(a), 1) + 1)
	all := make([]minute, minutes)
	for m := range all {
		keys := s.keys(m)
		for k := 0; float64(k) < keys-0.01; k++ {
			isPolled := m%2 == 0 && float64(k)+0.5 < keys
			if a != inStep {
				isPolled = r.float() < min(keys-float64(k), 1)/2
			}
			if isPolled {
				all[m].polled |= 1 << k
			}
		}
		switch {
		case a == withUnique && r.float() < keys/(maxAge+1):
			all[m].unique = 1
		case a != withUnique && m%dayMinutes >= 5 && m%dayMinutes < 10:
			all[m].unique = s.job
		}
	}
	return all
}

// costAt is what traffic costs if responses are reused up to a constant age.
func costAt(traffic []minute, age int) (cost float64) {
	var freshUntil [mostKeys]int
	for m, x := range traffic {
		cost += float64(x.unique)
		for k := range freshUntil {
			if x.polled&(1<<k) != 0 && m >= freshUntil[k] {
				freshUntil[k] = m + age + 1
				cost++
			}
		}
	}
	return cost
}

// load says how a quota compares with the traffic.
type load int

const (
	fits  load = iota // without pacing
	light             // maxAge needs up to 55 % of the quota
	heavy             // maxAge needs 55 to 90 %
)

type scene struct {
	name    string
	traffic []minute
	limit   int
	load    load
}

// scenes returns five days of each shape, with each arrival and up to nine quotas.
func scenes(shapes []shape) (all []scene) {
	for number, s := range shapes {
		for a := inStep; a <= withUnique; a++ {
			traffic := s.traffic(a, number, 5*dayMinutes)
			unpaced, least := costAt(traffic[4*dayMinutes:], 0), costAt(traffic[4*dayMinutes:], maxAge)
			for i, exact := range []float64{unpaced / 0.3, unpaced / 0.6, unpaced / 0.9, unpaced / 1.5, unpaced / 3, least / 0.5, least / 0.7, least / 0.8, least / 0.9} {
				limit, l := math.Ceil(exact), heavy
				switch {
				case limit < 40, i >= 3 && i < 5 && least > 0.8*limit, i >= 5 && limit >= unpaced:
					continue
				case i < 3:
					l = fits
				case least <= 0.55*limit:
					l = light
				}
				all = append(all, scene{fmt.Sprintf("%s, %s, limit %.0f", s.name, a, limit), traffic, int(limit), l})
			}
		}
	}
	return all
}

// dayWithBurst is a day of evenly spread requests that do not repeat, polls of one key, and a burst that lasts for
// some minutes.
func dayWithBurst(unique, polls, burst, hour, length int) []minute {
	part := func(total, i, n int) int { return (i+1)*total/n - i*total/n }
	all := make([]minute, dayMinutes)
	for m := range all {
		all[m].unique = part(unique, m, dayMinutes)
		if i := m - hour*60; i >= 0 && i < length {
			all[m].unique += part(burst, i, length)
		}
		if m%(dayMinutes/polls) == 0 {
			all[m].polled = 1
		}
	}
	return all
}
