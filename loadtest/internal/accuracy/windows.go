package accuracy

import (
	"context"
	"fmt"
	"strings"
	"time"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/shared/config"
)

// units is a window of an account under a load whose requests cost different amounts.
type units struct {
	name   string
	limit  int
	per    time.Duration
	shape  string
	costs  [10]int // of a request by the last digit of its number
	demand float64 // multiple of what the window pays for
	length time.Duration
}

var windows = []units{
	{"20,000 units in 20 s, a request costs 1 to 500", 20_000, 20 * time.Second, config.ShapePeriod,
		[10]int{1, 10, 40, 75, 120, 200, 260, 350, 444, 500}, 3, 45 * time.Second},
	{"2,000,000 units in 20 s, a request costs 1 to 2,000", 2_000_000, 20 * time.Second, config.ShapePeriod,
		[10]int{1, 10, 40, 75, 250, 600, 1000, 1200, 1500, 2000}, 2, 45 * time.Second},
	{"5,000 units in 10 s as a bucket, a request costs 1 to 3,000", 5000, 10 * time.Second, config.ShapeBucket,
		[10]int{1, 10, 20, 26, 26, 26, 40, 60, 250, 3000}, 2, 30 * time.Second},
	{"500 units in 10 s as a bucket, a request costs 60", 500, 10 * time.Second, config.ShapeBucket,
		[10]int{60, 60, 60, 60, 60, 60, 60, 60, 60, 60}, 2, 30 * time.Second},
}

// plan is the window as operators write it.
func (u *units) plan() string {
	var costs strings.Builder
	for digit, cost := range u.costs {
		fmt.Fprintf(&costs, `{query: "n=*%d", cost: %d}, `, digit, cost)
	}
	return fmt.Sprintf("{windows: {units: {limit: %d, per: %s, shape: %s}}, costs: [%s]}", u.limit, u.per, u.shape, costs.String())
}

// rate is that of the requests, per second.
func (u *units) rate() float64 {
	sum := 0
	for _, cost := range u.costs {
		sum += cost
	}
	return u.demand * float64(u.limit) / u.per.Seconds() * float64(len(u.costs)) / float64(sum)
}

// ideal is what one central counter without delay would admit, in units.
func (u *units) ideal(requests []request) (admitted int) {
	limit := float64(u.limit)
	level, last := limit, int64(0)
	for _, r := range requests {
		if u.shape == config.ShapeBucket {
			level = min(limit, level+limit*float64(r.at-last)/float64(u.per))
		} else if r.at/int64(u.per) > last/int64(u.per) {
			level = limit
		}
		last = r.at
		if cost := u.costs[r.n%10]; float64(cost) <= level {
			level -= float64(cost)
			admitted += cost
		}
	}
	return admitted
}

// measure runs it on ten nodes of its own.
func (u *units) measure(ctx context.Context, o Options) (row Row, err error) {
	c, err := startCluster(ctx, settings{bin: o.Bin, dir: o.Dir, size: 10, limit: openThird, plan: u.plan()})
	if err != nil {
		return row, err
	}
	defer c.stop()
	doc, _, err := config.Parse(c.servers.Seed)
	if err != nil {
		return row, err
	}
	keys := map[string]string{"ZERION_API_KEY": fakeprovider.DemoZerionKey, "COINGECKO_API_KEY": fakeprovider.DemoCoinGeckoKey, "ALCHEMY_API_KEY": fakeprovider.DemoAlchemyKey}
	if err := c.provider.Enforce(doc, func(name string) (string, bool) { return keys[name], true }, false); err != nil {
		return row, err
	}
	r := c.newRun("zipf", u.demand, u.length)
	defer r.balancer.close()
	before := c.usage(ctx)
	seen := drive(ctx, &r.balancer, newLoad(r.load, u.rate(), u.length, 1), testCall(r.provider))
	if err := ctx.Err(); err != nil {
		return row, err
	}
	row = Row{
		Part: "windows", Name: u.name, Mode: ModeLeases, Nodes: c.size, Limit: Limit{float64(u.limit) / u.per.Seconds(), float64(u.limit)},
		Demand: u.demand, Seconds: u.length.Seconds(), LoadMean: loadAverage(),
		Offered: len(seen.requests), Unsent: seen.unsent, Late: seen.late, Ideal: u.ideal(seen.requests),
	}
	for _, q := range seen.requests {
		if q.status == 0 {
			row.Failed++
		}
	}
	row.Messages, row.ControlCPU = c.usage(ctx).since(before)
	for _, account := range c.provider.Usage(true) {
		if strings.HasPrefix(account.Account, r.provider.String()+"/") {
			row.Admitted, row.Over = int(account.Windows[0].Used/config.Unit), float64(account.Windows[0].Over())/float64(config.Unit)
		}
	}
	row.Utilisation = min(100, 100*float64(row.Admitted)/float64(max(row.Ideal, 1)))
	return row, nil
}
