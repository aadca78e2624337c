package order

import (
	"fmt"
	"time"
)

// A scene is named nodes/block time/trouble/traffic/spare.
type scene struct {
	nodes     int
	blockTime time.Duration
	trouble   string // a key of troubles
	traffic   string // a key of pauses
	spare     string // a key of lags
}

func (s scene) String() string {
	return fmt.Sprintf("%d/%v/%s/%s/%s", s.nodes, s.blockTime, s.trouble, s.traffic, s.spare)
}

var (
	blockTimes = []time.Duration{ethereumBlockTime, 2 * time.Second, 250 * ms}

	// troubles are those of the first upstream, with their lengths.
	troubles = map[string]time.Duration{
		"none":     0,
		"flaky":    time.Minute, // A tenth of the requests get 503.
		"blip":     3 * time.Second,
		"outage":   time.Minute,
		"hang":     time.Minute,
		"method":   time.Minute,       // eth_getBalance gets 503.
		"overflow": time.Minute,       // The callers send more than the plan has.
		"stall":    200 * time.Second, // It gets no blocks.
	}

	// pauses are the mean times between two reads.
	pauses = map[string]time.Duration{"busy": 300 * ms, "light": 7 * time.Second}

	// lags are those of the first upstream and the spare.
	lags = map[string][]time.Duration{
		"level":      {0, 0},
		"behind":     {0, 500 * ms},
		"ahead":      {500 * ms, 0},
		"far-behind": {0, 30 * time.Second},
		"no-vendor":  {0, 0}, // The spare lacks Alchemy's methods.
	}

	basicTroubles = []string{"none", "flaky", "blip", "outage", "hang", "method", "overflow", "stall"}
	basicSpares   = []string{"level", "behind", "ahead", "far-behind", "no-vendor"}
)

func allScenes() (scenes []scene) {
	for _, nodes := range []int{1, 3} {
		for _, trouble := range basicTroubles {
			for _, blockTime := range blockTimes {
				for _, traffic := range []string{"busy", "light"} {
					for _, spare := range basicSpares {
						scenes = append(scenes, scene{nodes, blockTime, trouble, traffic, spare})
					}
				}
			}
		}
	}
	return scenes
}

// sample has every value of every dimension.
const sample = `^(1/12s/none/light/level|1/2s/flaky/busy/behind|1/250ms/blip/busy/ahead|1/12s/outage/busy/far-behind|1/2s/hang/busy/ahead|` +
	`1/250ms/method/busy/behind|1/2s/overflow/light/no-vendor|1/2s/stall/light/level|3/250ms/outage/busy/behind|3/2s/outage/light/ahead)$`
