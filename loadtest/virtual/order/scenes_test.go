package order

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// A scene is named nodes/block time/trouble/traffic/spare, and then by its variant if that has a name.
type scene struct {
	variant
	nodes     int
	blockTime time.Duration
	trouble   string // a key of troubles
	traffic   string // a key of pauses
	spare     string // a key of lags
}

func (s scene) String() string {
	return strings.TrimSuffix(fmt.Sprintf("%d/%v/%s/%s/%s/%s", s.nodes, s.blockTime, s.trouble, s.traffic, s.spare, s.name), "/")
}

func (s scene) lastNode() int { return s.nodes - 1 }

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

		"slow":        time.Minute, // A fifth of the requests take 1.5 s.
		"cascade":     time.Minute, // It has an outage, and in the second half so has the first spare.
		"unreachable": time.Minute, // The last node cannot connect to it.
	}

	// pauses are the mean times between two reads.
	pauses = map[string]time.Duration{"busy": 300 * ms, "light": 7 * time.Second}

	// lags are those of the first upstream and the spares.
	lags = map[string][]time.Duration{
		"level":      {0, 0},
		"behind":     {0, 500 * ms},
		"ahead":      {500 * ms, 0},
		"far-behind": {0, 30 * time.Second},
		"no-vendor":  {0, 0}, // The spare lacks Alchemy's methods.

		"far-then-near":     {0, 30 * time.Second, 500 * ms},
		"ahead-then-behind": {500 * ms, 0, time.Second},
	}
)

// An event befalls the last node. Scenes with an event need a cluster of their own.
type event string

const (
	cutOff  event = "cut-off" // It loses the controller and the other nodes before the trouble.
	restart event = "restart" // It crashes and starts again late in the trouble.
)

// A variant is a grid of scenes, and what they have in common.
type variant struct {
	name string

	// These are the grid's dimensions, beside blockTimes. The words are separated by spaces.
	troubles, spares string
	traffics         string // The default is "busy".
	needsCluster     bool   // It is played only on three nodes.

	settings    string   // The default is withPreset.
	methods     []string // The default is usualMethods.
	hasBatches  bool
	hasSockets  bool
	socketsLast bool // Open sockets work throughout the trouble.
	skew        time.Duration
	event       event
}

var usualMethods = []string{getBalance, getBalance, getBalance, getNonce, "alchemy_getTokenBalances", blockNumber}

var variants = []variant{
	// These are the 480 basic scenes. Their figures are compared between releases, so keep their traffic and mocks.
	// Their callers share one address. When all scenes of an overflow run together, per_ip refuses most of their requests.
	{troubles: "none flaky blip outage hang method overflow stall", traffics: "busy light", spares: "level behind ahead far-behind no-vendor"},

	{name: "own-address", troubles: "overflow", spares: "behind ahead"},
	{name: "sockets", troubles: "none outage hang stall", spares: "behind ahead", hasSockets: true},
	{name: "lasting-sockets", troubles: "outage", spares: "behind ahead far-behind", hasSockets: true, socketsLast: true},
	{name: "two-spares", troubles: "outage method cascade", spares: "far-then-near ahead-then-behind"},
	{name: "unknown-methods", troubles: "flaky outage method", spares: "behind ahead", methods: []string{"eth_fooBar", "qn_getTokenBalance", getBalance}},
	{name: "batches", troubles: "flaky blip outage", spares: "behind ahead", hasBatches: true},
	{name: "no-chain", troubles: "flaky outage", spares: "behind ahead far-behind", settings: withoutChain},
	{name: "most-left", troubles: "none outage", spares: "behind ahead", settings: withPreset + ", pick: most_left"},
	{name: "hedges", troubles: "slow hang", spares: "behind ahead", settings: withPreset + ", hedge: {after: 200ms}"},
	{name: "one-node", troubles: "unreachable", spares: "behind ahead far-behind", needsCluster: true},
	{name: "restart", troubles: "stall", spares: "level", traffics: "busy light", event: restart, needsCluster: true},
	{name: "cut-off", troubles: "flaky outage", spares: "behind ahead", event: cutOff, needsCluster: true},
	{name: "stamps-20s-early", troubles: "outage", spares: "behind ahead", skew: -20 * time.Second},
	{name: "stamps-3s-early", troubles: "outage", spares: "behind ahead", skew: -3 * time.Second},
	{name: "stamps-3s-late", troubles: "outage", spares: "behind ahead", skew: 3 * time.Second},
	{name: "stamps-20s-late", troubles: "outage", spares: "behind ahead", skew: 20 * time.Second},
}

func allScenes() (scenes []scene) {
	for _, nodes := range []int{1, 3} {
		for _, v := range variants {
			if nodes > 1 || !v.needsCluster {
				scenes = append(scenes, v.scenes(nodes)...)
			}
		}
	}
	return scenes
}

func (v variant) scenes(nodes int) (scenes []scene) {
	for trouble := range strings.FieldsSeq(v.troubles) {
		for _, blockTime := range blockTimes {
			for traffic := range strings.FieldsSeq(cmp.Or(v.traffics, "busy")) {
				for spare := range strings.FieldsSeq(v.spares) {
					scenes = append(scenes, scene{v, nodes, blockTime, trouble, traffic, spare})
				}
			}
		}
	}
	return scenes
}

// sample is played without -scenes. A scene costs several times as much on three nodes as on one.
var sample = []string{
	"1/12s/none/light/level",
	"1/2s/none/busy/behind/most-left",
	"1/250ms/flaky/busy/behind",
	"1/2s/flaky/busy/ahead/batches",
	"1/250ms/flaky/busy/ahead/unknown-methods",
	"1/250ms/blip/busy/ahead",
	"1/12s/outage/busy/far-behind",
	"1/2s/outage/light/no-vendor",
	"1/2s/outage/busy/far-behind/no-chain",
	"1/2s/outage/busy/behind/sockets",
	"1/250ms/outage/busy/ahead/lasting-sockets",
	"1/2s/outage/busy/far-then-near/two-spares",
	"1/2s/outage/busy/behind/stamps-20s-early",
	"1/12s/outage/busy/ahead/stamps-3s-early",
	"1/250ms/outage/busy/behind/stamps-3s-late",
	"1/2s/outage/busy/ahead/stamps-20s-late",
	"1/2s/hang/busy/ahead",
	"1/250ms/method/busy/behind",
	"1/2s/overflow/busy/ahead/own-address",
	"1/2s/stall/light/level",
	"1/250ms/slow/busy/ahead/hedges",
	"1/250ms/cascade/busy/ahead-then-behind/two-spares",
	"3/250ms/outage/busy/behind",
	"3/12s/outage/light/ahead",
	"3/250ms/outage/busy/ahead/sockets",
	"3/2s/outage/busy/behind/batches",
	"3/250ms/method/busy/ahead",
	"3/250ms/unreachable/busy/ahead/one-node",
	"3/2s/stall/busy/level/restart",
	"3/250ms/outage/busy/behind/cut-off",
}
