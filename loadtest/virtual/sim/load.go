package sim

import (
	"math/rand/v2"

	"apiproxy.internal/loadtest/internal/arrival"
)

func newLoad(c Config, count func() int) *arrival.Load {
	return arrival.New(arrival.Pattern{
		Load: c.Load, Rate: c.perSecond(), Demand: c.Demand, Peak: peak,
		Start: Start, Length: c.Length, Pause: c.Pause,
	}, rand.New(rand.NewPCG(c.Seed, 2)), count)
}
