package accuracy

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/shared/config"
)

// PlanOptions choose the rows of the part "plans": how much of what a plan allows is served.
type PlanOptions struct {
	Names     []string      // of PlanNames; nil = all
	Rows      []string      // of PlanRows; nil = all
	Nodes     []int         // a plan is left out where its window has less than a request for each
	Length    time.Duration // of a load; an idle spell and an outage take half of it each
	Hold      time.Duration // of the windows in the row killed-hold, which lasts as long
	Seed      uint64
	UpgradeTo string // the controller's program after the upgrade; "" = the same
}

// plan is a quota, by the provider's own figures and in ordinary requests.
type plan struct {
	name     string // of the preset and of the fake provider's tier
	provider fakeprovider.Provider
	base     string // path of the upstream
	auth     string // the field that names the key's variable
	call     call
	short    window
	long     window // the day or month
}

const (
	day         = 24 * time.Hour
	month       = 30 * day
	ethCallCost = 26
)

var shippedPlans = []*plan{
	{"alchemy-free", fakeprovider.Alchemy, "", "value_env",
		call{target: "/", body: `{"jsonrpc":"2.0","id":1,"method":"eth_call","params":[{"to":"0x01","data":"0x{n}"},"latest"]}`},
		window{config.ShapeBucket, 3000.0 / ethCallCost, 10 * sec}, window{config.ShapePeriod, 30e6 / ethCallCost, month}},
	{"coingecko-demo", fakeprovider.CoinGecko, "", "value_env", call{target: "/api/v3/simple/price?ids=bitcoin&vs_currencies=usd&n={n}"},
		window{config.ShapePeriod, 100, time.Minute}, window{config.ShapePeriod, 10_000, month}},
	{"zerion-developer", fakeprovider.Zerion, "", "username_env", call{target: "/v1/wallets/0x{n}/portfolio"},
		window{config.ShapeRolling, 3, sec}, window{config.ShapePeriod, 2000, day}},
	{"etherscan-free", fakeprovider.Etherscan, "/v2/api", "value_env", call{target: "?module=account&action=balance&address=0x{n}"},
		window{config.ShapeRolling, 3, sec}, window{config.ShapePeriod, 100_000, day}},
}

// These two are no presets, and have no tier.
var (
	requestLimit = &plan{name: "request-limit", provider: fakeprovider.Zerion, auth: "username_env", call: call{target: "/test?n={n}"},
		short: window{config.ShapeBucket, 100, sec}}
	spentPeriod = &plan{name: "spent-period", provider: fakeprovider.Zerion, auth: "username_env", call: call{target: "/test?n={n}"},
		short: window{config.ShapePeriod, waitingRequests, 2 * time.Minute}}
)

// scene is what happens to a cluster. All its rows run on it, each with an account of its own.
type scene int

const (
	steady    scene = iota
	killed          // the controller is killed after half of the length, for good
	restarted       // it is restarted after a quarter, and upgraded after three
	atOnce          // its rows need the processors, so they run last and one at a time
)

// basis is what a row's target is a part of.
type basis int

const (
	ofIdeal basis = iota
	ofSplit
	ofOffered
)

// planRow is a load and its target.
type planRow struct {
	id, name string
	scene    scene
	only     *plan // nil = for each shipped plan

	demand      float64       // multiple of the short window's rate
	begin, end  int           // of the load, in quarters of the length
	idle, hold  bool          // after an idle spell; for all of hold, with demand of the long window
	skip        time.Duration // of the outage, not judged
	calls       int           // at once, instead of demand
	spread      bool          // over the nodes
	wait        time.Duration
	least       float64 // %
	of          basis
	lastWithin  time.Duration // 0 = not promised
	onlyWaiting bool
}

var planRows = []planRow{
	{id: "half", name: "half the rate, no waiting", demand: 0.5, end: 4, least: 95},
	{id: "double", name: "twice the rate, no waiting", demand: 2, end: 4, least: 95},
	{id: "half-wait", name: "half the rate", demand: 0.5, end: 4, wait: 5 * sec, least: 99.5, of: ofOffered},
	{id: "killed", name: "half the rate, controller killed", scene: killed, demand: 0.5, begin: 1, end: 4, wait: 5 * sec, least: 97, of: ofOffered},
	{id: "killed-idle", name: "half the rate, controller killed", scene: killed, demand: 0.5, begin: 2, end: 4, idle: true, wait: 5 * sec, least: 97, of: ofOffered},
	{id: "killed-hold", name: "twice the even pace, controller killed", scene: killed, demand: 2, end: 2, hold: true, wait: 5 * sec, least: 97, of: ofOffered},
	{id: "killed-split", name: "a third of the rate, no waiting, controller killed", scene: killed, demand: 1.0 / 3, begin: 1, end: 4, skip: 2 * sec, least: 95, of: ofSplit},
	{id: "restart", name: "half the rate, controller killed and restarted", scene: restarted, demand: 0.5, end: 2, wait: 5 * sec, least: 100, of: ofOffered},
	{id: "upgrade", name: "half the rate, controller upgraded", scene: restarted, demand: 0.5, begin: 2, end: 4, wait: 5 * sec, least: 100, of: ofOffered},
	// Before the other rows of its cluster, which would leave free memory in the node.
	{id: "waiting", name: "5,000 waiting requests at one node", scene: atOnce, only: spentPeriod, wait: 3 * time.Minute, onlyWaiting: true},
	{id: "burst-one", name: "200 calls at once at one node, no waiting", scene: atOnce, calls: 200, least: 99},
	{id: "burst-spread", name: "200 calls at once, spread, no waiting", scene: atOnce, calls: 200, spread: true, least: 99},
	{id: "queue-one", name: "100/s, burst 100: 500 calls at once at one node", scene: atOnce, only: requestLimit, calls: 500, wait: 10 * sec, least: 100, of: ofOffered, lastWithin: 4400 * time.Millisecond},
	{id: "queue-spread", name: "100/s, burst 100: 500 calls at once, spread", scene: atOnce, only: requestLimit, calls: 500, spread: true, wait: 10 * sec, least: 100, of: ofOffered, lastWithin: 4400 * time.Millisecond},
}

// PlanNames are the quotas that can be measured.
func PlanNames() (names []string) {
	for _, p := range slices.Concat(shippedPlans, []*plan{requestLimit, spentPeriod}) {
		names = append(names, p.name)
	}
	return names
}

// PlanRows are the names of the rows of the part "plans".
func PlanRows() (ids []string) {
	for _, r := range planRows {
		ids = append(ids, r.id)
	}
	return ids
}

// The limits of the options. Beyond the longest length Zerion's day would run out within a row.
const (
	shortestPlanLength = 8 * sec
	longestPlanLength  = 3 * time.Minute
)

func (o PlanOptions) check() error {
	for _, filter := range [][2][]string{{o.Names, PlanNames()}, {o.Rows, PlanRows()}} {
		for _, name := range filter[0] {
			if !slices.Contains(filter[1], name) {
				return fmt.Errorf("plans: there is no %q; choose from %s", name, strings.Join(filter[1], ", "))
			}
		}
	}
	switch {
	case o.Length < shortestPlanLength || o.Length > longestPlanLength:
		return fmt.Errorf("plans: the length is %v; choose %v to %v", o.Length, shortestPlanLength, longestPlanLength)
	case o.Hold < sec || o.Hold > time.Hour:
		return fmt.Errorf("plans: hold is %v; choose 1s to 1h", o.Hold)
	case slices.ContainsFunc(o.Nodes, func(n int) bool { return n < 1 }):
		return errors.New("plans: a cluster needs at least one node")
	case o.UpgradeTo != "":
		if _, err := exec.LookPath(o.UpgradeTo); err != nil {
			return fmt.Errorf("plans: the controller to upgrade to: %w", err)
		}
	}
	return nil
}

// choose lists the runs in the order of the table.
func (o PlanOptions) choose() (runs []*planRun, err error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	chosen := func(filter []string, name string) bool { return len(filter) == 0 || slices.Contains(filter, name) }
	for _, row := range planRows {
		plans := shippedPlans
		if row.only != nil {
			plans = []*plan{row.only}
		}
		for _, p := range plans {
			for _, nodes := range slices.Compact(slices.Sorted(slices.Values(o.Nodes))) {
				if chosen(o.Rows, row.id) && chosen(o.Names, p.name) && float64(nodes) <= p.short.limit && (nodes > 1 || !row.spread) {
					runs = append(runs, &planRun{planRow: row, plan: p, nodes: nodes, options: o})
				}
			}
		}
	}
	if len(runs) == 0 {
		return nil, errors.New("plans: no row fits the chosen plans, rows and nodes")
	}
	return runs, nil
}
