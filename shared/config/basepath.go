package config

import (
	"net/url"
	"slices"
	"strings"
)

// Rebased returns the provider with its preset's path rules fitted to the base path of its upstream.
// Rules are compared with the caller's path, which lacks that part. Other patterns stay as they are.
func (p Provider) Rebased() Provider {
	p.CacheBypass = p.rebaseAll(p.CacheBypass)
	p.CacheItems = edited(p.CacheItems, func(r *ItemRoute) { r.Path = p.rebase(r.Path) })
	p.CacheLifetimes = edited(p.CacheLifetimes, func(l *CacheLifetime) { l.Match = p.rebaseAll(l.Match) })
	p.CacheRefreshes = edited(p.CacheRefreshes, func(r *CacheRefresh) {
		r.Routes, r.Match, r.ID = p.rebaseAll(r.Routes), p.rebaseAll(r.Match), p.rebaseAll(r.ID)
	})
	if p.Auth.BearerPaths != nil {
		p.Auth.BearerPaths = new(p.rebaseAll(*p.Auth.BearerPaths))
	}
	return p
}

// RebasedPlan does the same for the costs and signals of a plan.
func (p Provider) RebasedPlan(plan *Plan) *Plan {
	rebased := *plan
	rebased.Costs = edited(plan.Costs, func(c *Cost) { c.Path = p.rebase(c.Path) })
	rebased.Signals = edited(plan.Signals, func(s *Signal) {
		if s.All != nil {
			s.All = new(edited(*s.All, func(c *Condition) {
				if c.Path != nil {
					c.Path = &TextMatch{Is: c.Path.Is, Has: c.Path.Has, Matches: edited(c.Path.Matches, func(w *Word) { w.Text = p.rebase(w.Text) })}
				}
			}))
		}
	})
	return &rebased
}

func edited[T any](list []T, edit func(*T)) []T {
	list = slices.Clone(list)
	for i := range list {
		edit(&list[i])
	}
	return list
}

func (p *Provider) rebaseAll(patterns []string) []string {
	return edited(patterns, func(pattern *string) { *pattern = p.rebase(*pattern) })
}

// rebase removes the end of the base path from the start of a preset's pattern. A gateway's own path may precede it.
func (p *Provider) rebase(pattern string) string {
	upstream, err := url.Parse(p.Upstream)
	if err != nil || !strings.Contains(pattern, "/") {
		return pattern
	}
	base, rooted := strings.TrimSuffix(upstream.Path, "/"), "/"+strings.TrimLeft(pattern, "/*")
	stem, isOpen := strings.CutSuffix(rooted, "*")
	for i := range len(base) {
		switch end := base[i:]; {
		case end[0] != '/':
		case p.Auth.Type == AuthPath && (p.Auth.KeyAfter == nil || !slices.Contains(*p.Auth.KeyAfter, end)): // The API's path begins behind the key.
		case strings.HasPrefix(rooted+"/", end+"/") && p.isStockPattern(pattern):
			return "/" + strings.TrimPrefix(rooted[len(end):], "/")
		case isOpen && strings.HasPrefix(end, stem) && p.isStockPattern(pattern):
			return "/*"
		}
	}
	return pattern
}

// isStockPattern knows a preset by its auth or its domain, because nodes have no record of it.
func (p *Provider) isStockPattern(pattern string) bool {
	return slices.ContainsFunc(Catalog(), func(name string) bool {
		stock := stockProviders()[name]
		isOfPreset := stock.Auth.method() == p.Auth.method() || domainOf(stock.Upstream) == domainOf(p.Upstream)
		return isOfPreset && (hasText(catalog().presets[name], pattern) || hasText(catalog().plans[stock.Plan], pattern))
	})
}

func hasText(n *node, text string) bool {
	return n != nil && (n.text == text || slices.ContainsFunc(n.items, func(item *node) bool { return hasText(item, text) }) ||
		slices.ContainsFunc(n.fields, func(f field) bool { return hasText(f.value, text) }))
}
