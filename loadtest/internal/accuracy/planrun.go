package accuracy

import (
	"context"
	"fmt"
	"hash/fnv"
	"net/http"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/fakeprovider/meter"
	"apiproxy.internal/shared/config"
)

// planRun is a row for one plan and number of nodes, with a fake provider of its own.
type planRun struct {
	planRow
	plan    *plan
	nodes   int
	options PlanOptions
	tokens  []string // of the callers that send its requests

	server *fakeprovider.Server
	result *Row // nil until it is measured
}

func (r *planRun) account() string { return r.plan.name + "-" + r.id }
func (r *planRun) key() string     { return "key-of-" + r.account() }

func (r *planRun) variable() string {
	return strings.ToUpper(strings.ReplaceAll(r.account(), "-", "_")) + "_KEY"
}

// startProvider starts one that counts and refuses nothing: what it refused would be missing
// from the count of over-admission.
func (r *planRun) startProvider() error {
	var o fakeprovider.Options
	switch r.plan.provider {
	case fakeprovider.Alchemy:
		o.AlchemyKey = r.key()
	case fakeprovider.CoinGecko:
		o.CoinGeckoKey = r.key()
	case fakeprovider.Etherscan:
		o.EtherscanKey = r.key()
	default:
		o.ZerionKey = r.key()
	}
	r.server = fakeprovider.New(o)
	if r.only == nil {
		if err := r.server.Subscribe(false, r.plan.name); err != nil {
			return err
		}
	}
	return r.server.Start("127.0.0.1:0")
}

// seed does not depend on which other rows are chosen.
func (r *planRun) seed() uint64 {
	h := fnv.New64a()
	fmt.Fprint(h, r.account(), r.nodes, r.options.Seed)
	return h.Sum64()
}

// request is the plan's ordinary one. Shipped presets wait 5 s, which the field lowers.
func (r *planRun) request() call {
	c := r.plan.call
	c.tokens = r.tokens
	c.target, c.maxWait = "/"+r.account()+c.target, fmt.Sprintf("%gs", r.wait.Seconds())
	return c
}

// measure sets the result; begin is when the scene begins.
func (r *planRun) measure(ctx context.Context, c *cluster, begin time.Time) error {
	var b balancer
	defer b.close()
	for i := range r.nodes {
		if i == 0 || r.scene != atOnce || r.spread {
			b.add(c.node(i))
		}
	}
	row := &Row{Part: "plans", ID: r.id, Name: r.title(), Plan: r.plan.name, Mode: ModeLeases, Nodes: r.nodes, Demand: r.demand,
		Limit: Limit{r.plan.short.rate(), r.plan.short.limit}}
	switch {
	case r.onlyWaiting:
		if err := r.measureWaiting(ctx, b.clients[0], row); err != nil {
			return err
		}
	case r.scene == atOnce:
		r.judge(row, r.sendAtOnce(ctx, &b), 0)
		row.Seconds = row.Slowest
	default:
		seen, from, to := r.sendLoad(ctx, &b, begin)
		r.judge(row, seen, from.UnixNano())
		row.Seconds = to.Sub(from).Seconds()
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	row.Over, row.OverArrival = r.over(true), r.over(false)
	row.LoadMean, r.result = loadAverage(), row
	return nil
}

// avoidBoundary waits for the next period if the present one ends within d.
func (w window) avoidBoundary(ctx context.Context, d time.Duration) {
	if left := w.per - time.Duration(time.Now().UnixNano())%w.per; w.shape == config.ShapePeriod && left < d {
		pause(ctx, left+2*sec)
	}
}

func (r *planRun) sendAtOnce(ctx context.Context, b *balancer) trace {
	r.plan.short.avoidBoundary(ctx, 2*sec) // else a millisecond would decide which period a call counts for
	l := newLoad("uniform", 0, 0, r.seed())
	l.calls = r.calls
	return drive(ctx, b, l, r.request())
}

// warmUp is the part of the length in which an account is used before its idle spell.
const warmUp = 24

// sendLoad returns all requests, and the time in which those arrive that are judged.
func (r *planRun) sendLoad(ctx context.Context, b *balancer, begin time.Time) (seen trace, from, to time.Time) {
	length := r.options.Length
	quarter := func(n int) time.Time { return begin.Add(length * time.Duration(n) / 4) }
	from, to = quarter(r.begin), quarter(r.end)
	rate := r.demand * r.plan.short.rate()
	if r.hold {
		rate, to = r.demand*r.plan.long.rate(), to.Add(r.options.Hold)
	}
	var earlier []request
	if r.idle {
		earlier = drive(ctx, b, newLoad("uniform", rate, length/warmUp, r.seed()+1), r.request()).requests
	}
	pause(ctx, time.Until(from))
	seen = drive(ctx, b, newLoad("uniform", rate, to.Sub(from), r.seed()), r.request())
	seen.requests = slices.Concat(earlier, seen.requests)
	if r.scene == killed {
		from = quarter(2).Add(r.skip)
	}
	return seen, from, to
}

// title states the times that options set.
func (r *planRun) title() string {
	name, length := r.name, r.options.Length
	switch {
	case r.hold:
		name += fmt.Sprintf(" for all of hold = %g s", r.options.Hold.Seconds())
	case r.scene == killed:
		name += fmt.Sprintf(" for %g s", (length / 2).Seconds())
	case r.scene == steady:
		name += fmt.Sprintf(", %g s", length.Seconds())
	case r.id == "upgrade" && r.options.UpgradeTo == "":
		name += " (a clean restart)"
	}
	if r.idle {
		name += fmt.Sprintf(" after %.0f s idle", (length/2 - length/warmUp).Seconds())
	}
	if r.skip > 0 {
		name += fmt.Sprintf(", from second %g on", r.skip.Seconds())
	}
	if r.wait > 0 {
		name += fmt.Sprintf(", max_wait %gs", r.wait.Seconds())
	}
	return name
}

// judge counts the requests that arrived at from or later.
func (r *planRun) judge(row *Row, seen trace, from int64) {
	row.Unsent, row.Late = seen.unsent, seen.late
	refusals, served := map[int]int{}, 0
	for _, q := range seen.requests {
		if q.status == http.StatusOK {
			served++
		}
		if q.at < from {
			continue
		}
		row.Offered++
		took := q.took
		if r.scene == atOnce {
			took += time.Duration(q.at - seen.requests[0].at)
		}
		row.Slowest = max(row.Slowest, took.Seconds())
		switch q.status {
		case http.StatusOK:
			row.Admitted++
		case http.StatusTooManyRequests:
		case 0:
			row.Failed++
		default:
			refusals[q.status]++
		}
	}
	if len(refusals) > 0 {
		row.Note = fmt.Sprint("statuses other than 200 and 429: ", strings.TrimPrefix(fmt.Sprint(refusals), "map"))
	}
	row.Ideal = r.plan.short.served(seen.requests, r.wait, from)
	if r.scene == killed {
		row.Split = r.plan.short.servedSplit(seen.requests, r.wait, from, r.nodes)
	}
	row.Utilisation = percent(row.Admitted, row.Ideal)
	r.promise(row)
	// Etherscan reports a bad key with status 200.
	if reached := r.server.Stats(r.plan.provider).Authorized; reached < int64(served) {
		row.miss("%d were served, but only %d reached the provider with its key", served, reached)
	}
}

// over is by how many requests the provider saw a window exceeded, by the nodes' stamps or by
// arrival. The short window is counted in the plan's shape too, as a tier may be more lenient.
func (r *planRun) over(admitted bool) float64 {
	w := r.plan.short
	kind := map[string]meter.Kind{config.ShapeRolling: meter.Rolling, config.ShapeBucket: meter.Bucket, config.ShapePeriod: meter.Periods}[w.shape]
	short := meter.New([]meter.Window{{Kind: kind, Limit: config.Units(w.limit * float64(config.Unit)), Length: w.per, Rule: meter.Calendar{Length: w.per, Zone: time.UTC}}})
	for _, a := range r.server.Arrivals(r.plan.provider) {
		short.Take(a.NS, a.AdmittedNS, "", meter.Costs{config.Unit}, false)
	}
	own, _ := short.Usage(admitted)
	worst := float64(own[0].Over()) / float64(config.Unit)
	for _, account := range r.server.Usage(admitted) {
		for _, u := range account.Windows {
			if u.Over() > 0 {
				cost := float64(u.Used) / float64(r.server.Stats(r.plan.provider).Authorized)
				worst = max(worst, float64(u.Over())/cost)
			}
		}
	}
	if worst < rounding {
		return 0
	}
	return worst
}
