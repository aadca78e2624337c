package accuracy

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/shared/config"
)

// planCluster is a cluster with the runs that share it.
type planCluster struct {
	*cluster
	scene scene
	nodes int
	runs  []*planRun

	global    string        // the limit of all requests, as YAML; "" = one that never refuses
	lostAfter time.Duration // 0 = off
	callers   string        // that section of the configuration, as YAML
}

// planSettleTime lets new windows reach the nodes before the first request.
const planSettleTime = 3 * sec

// plans measures all runs. Their loads are small, so the clusters run side by side. Those with
// calls at once follow when only rows that last for all of hold are left.
func (o Options) plans(ctx context.Context, runs []*planRun, add func(Row)) error {
	if len(runs) == 0 {
		return nil
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	timed, last := planClusters(runs)
	defer func() {
		for _, c := range slices.Concat(timed, last) {
			c.stop()
		}
	}()
	measure := func(c *planCluster, r *planRun, begin time.Time) {
		if err := r.measure(ctx, c.cluster, begin); err != nil {
			fail(fmt.Errorf("%s, %d nodes: %w", r.account(), r.nodes, err))
		}
	}

	var ordinary, holding sync.WaitGroup
	if o.startPlanClusters(ctx, timed, fail) {
		fmt.Fprintf(o.Progress, "plans: %d clusters run side by side; the rows follow at the end\n", len(timed))
		begin := time.Now()
		for _, c := range timed {
			ordinary.Go(func() {
				if err := c.happen(ctx, o.Plans, begin); err != nil {
					fail(fmt.Errorf("the controller of %d nodes: %w", c.nodes, err))
				}
			})
			for _, r := range c.runs {
				group := &ordinary
				if r.hold {
					group = &holding
				}
				group.Go(func() { measure(c, r, begin) })
			}
		}
	}
	ordinary.Wait()
	for _, c := range timed {
		if c.scene != killed {
			c.stop()
		}
	}
	if o.startPlanClusters(ctx, last, fail) {
		for _, c := range last {
			for _, r := range c.runs {
				measure(c, r, time.Now())
			}
			c.stop()
		}
	}
	holding.Wait()
	for _, r := range runs {
		if r.result != nil {
			add(*r.result)
		}
	}
	return context.Cause(ctx)
}

// planClusters groups the runs by scene and number of nodes.
func planClusters(runs []*planRun) (timed, last []*planCluster) {
	for _, r := range runs {
		list := &timed
		if r.scene == atOnce {
			list = &last
		}
		i := slices.IndexFunc(*list, func(c *planCluster) bool { return c.scene == r.scene && c.nodes == r.nodes })
		if i < 0 {
			i, *list = len(*list), append(*list, &planCluster{scene: r.scene, nodes: r.nodes})
		}
		(*list)[i].runs = append((*list)[i].runs, r)
	}
	return timed, last
}

// startPlanClusters reports whether there are any, and all are ready.
func (o Options) startPlanClusters(ctx context.Context, all []*planCluster, fail func(error)) bool {
	if len(all) == 0 || ctx.Err() != nil {
		return false
	}
	var starts sync.WaitGroup
	for _, c := range all {
		starts.Go(func() {
			if err := c.start(ctx, o); err != nil {
				fail(fmt.Errorf("plans, %d nodes: %w", c.nodes, err))
			}
		})
	}
	starts.Wait()
	pause(ctx, planSettleTime)
	return ctx.Err() == nil
}

func (c *planCluster) start(ctx context.Context, o Options) error {
	s, err := c.startProviders(o)
	if err != nil {
		return err
	}
	c.cluster, err = startCluster(ctx, s)
	return err
}

// startProviders returns the settings of a cluster that uses them.
func (c *planCluster) startProviders(o Options) (s settings, err error) {
	s = settings{bin: o.Bin, dir: o.Dir, size: c.nodes}
	for _, r := range c.runs {
		if err := r.startProvider(); err != nil {
			return s, err
		}
		s.env = append(s.env, r.variable()+"="+r.key())
	}
	s.text, err = c.configuration()
	return s, err
}

// stop may be called again, and after a start that failed.
func (c *planCluster) stop() {
	if c.cluster != nil {
		c.cluster.stop()
		c.cluster = nil
	}
	for _, r := range c.runs {
		if r.server != nil {
			r.server.Close()
		}
	}
}

// configuration has a provider for each run: its preset, with the run's own fake upstream.
func (c *planCluster) configuration() (string, error) {
	var providers, plans, limits []string
	for _, r := range c.runs {
		name, p := r.account(), r.plan
		preset, more := p.name, ""
		switch {
		case p == requestLimit:
			preset, more = fakeprovider.Zerion.String(), fmt.Sprintf(", max_wait: %v", r.wait)
			limits = append(limits, name+": "+Limit{p.short.rate(), p.short.limit}.yaml())
		case p == spentPeriod:
			preset, more = fakeprovider.Zerion.String(), fmt.Sprintf(", max_wait: %gs, plan: %s", r.wait.Seconds(), name)
			plans = append(plans, fmt.Sprintf(`%s: {windows: {short: {limit: %g, per: %gs, shape: period}}, costs: [{query: %q, cost: %[2]g}]}`,
				name, p.short.limit, p.short.per.Seconds(), wholeWindow))
		case r.hold:
			text, err := withHold(p.name, r.options.Hold)
			if err != nil {
				return "", err
			}
			more, plans = ", plan: "+name, append(plans, name+": "+text)
		}
		providers = append(providers, fmt.Sprintf(`%s: {preset: %s, upstream: "http://%s/%s%s", auth: {%s: %s}, cache_mode: off%s}`,
			name, preset, r.server.Addr(), p.provider, p.base, p.auth, r.variable(), more))
	}
	text := fmt.Sprintf("rate_limit: {global: %s, per_ip: %s, per_provider: {%s}}\nplans: {%s}\nproviders:\n  %s\n",
		cmp.Or(c.global, openGlobal.yaml()), openIP.yaml(), strings.Join(limits, ", "), strings.Join(plans, ", "), strings.Join(providers, "\n  "))
	if c.lostAfter > 0 {
		text += fmt.Sprintf("cluster: {lost_after: %v}\n", c.lostAfter)
	}
	return text + c.callers, nil
}

// withHold is a built-in plan with that hold in each window.
func withHold(name string, hold time.Duration) (string, error) {
	doc, _, err := config.Parse([]byte("providers: {p: {preset: " + name + "}}"))
	if err != nil {
		return "", err
	}
	p := doc.Plans[name]
	for key, w := range p.Windows {
		w.Hold = config.Duration(hold)
		p.Windows[key] = w
	}
	text, err := json.Marshal(p)
	return string(text), err
}

// happen does to the controller what the scene says.
func (c *planCluster) happen(ctx context.Context, o PlanOptions, begin time.Time) error {
	until := func(quarters time.Duration) { pause(ctx, time.Until(begin.Add(o.Length*quarters/4))) }
	switch c.scene {
	case killed:
		until(2)
		c.control.Kill()
	case restarted:
		until(1)
		c.control.Kill()
		if err := c.control.Start(); err != nil {
			return err
		}
		until(3)
		_ = c.control.Stop() // How it ends is not measured.
		c.control.Program = o.UpgradeTo
		if err := c.control.Start(); err != nil {
			return err
		}
		until(4)
		return c.servers.AwaitNodes(ctx, c.nodes)
	}
	return nil
}
