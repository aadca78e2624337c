package fakeprovider

import (
	"net/http"
	"regexp"
	"slices"
	"strings"

	"apiproxy.internal/loadtest/fakeprovider/meter"
	"apiproxy.internal/shared/config"
)

// tariff is what a plan takes for requests, by the place of its windows. It reads the
// plan rule by rule and is not fast.
type tariff struct {
	plan    *config.Plan
	windows []string // their names
	rules   []rule
}

// rule is one of the plan's costs. A nil pattern fits anything.
type rule struct {
	rpc, method, path, query, header *regexp.Regexp
	costs                            meter.Costs
}

func newTariff(plan *config.Plan, windows []string) *tariff {
	t := &tariff{plan: plan, windows: windows}
	for _, c := range plan.Costs {
		r := rule{glob(c.RPC), glob(c.HTTPMethod), glob(c.Path), glob(c.Query), glob(headerPattern(c.Header)), t.all(c.Cost)}
		for i, name := range t.windows {
			if own, ok := c.Windows[name]; ok {
				r.costs[i] = own
			}
		}
		if len(c.RPCMethods) == 0 {
			t.rules = append(t.rules, r)
		}
		for _, method := range c.RPCMethods {
			r.rpc = glob(method)
			t.rules = append(t.rules, r)
		}
	}
	return t
}

// glob is a pattern in which "*" is any text.
func glob(pattern string) *regexp.Regexp {
	if pattern == "" {
		return nil
	}
	return regexp.MustCompile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "$")
}

// headerPattern is a pattern for headerLines.
func headerPattern(header string) string {
	name, value, found := strings.Cut(header, ":")
	if name = strings.ToLower(name); found {
		name += ": " + strings.TrimSpace(value)
	}
	return name
}

// all is the same cost in each window.
func (t *tariff) all(u config.Units) (c meter.Costs) {
	for i := range t.windows {
		c[i] = u
	}
	return c
}

// price is what a request costs or, if it is made of JSON-RPC calls, the call of that
// method.
func (t *tariff) price(r *http.Request, path string, isRPC bool, method string) meter.Costs {
	fits := func(pattern *regexp.Regexp, texts ...string) bool {
		return pattern == nil || slices.ContainsFunc(texts, pattern.MatchString)
	}
	for _, rule := range t.rules {
		if (rule.rpc == nil || isRPC && rule.rpc.MatchString(method)) &&
			fits(rule.method, r.Method) && fits(rule.path, path) &&
			fits(rule.query, append(strings.Split(r.URL.RawQuery, "&"), r.URL.RawQuery)...) && fits(rule.header, headerLines(r.Header)...) {
			return rule.costs
		}
	}
	return t.all(config.Unit)
}

// headerLines are the fields, names in lower case, with and without their value.
func headerLines(h http.Header) (lines []string) {
	for name, values := range h {
		name = strings.ToLower(name)
		lines = append(lines, name)
		for _, value := range values {
			lines = append(lines, name+": "+value)
		}
	}
	return lines
}

// charged is what is left of costs if the answer had that status, or the call that code.
func (t *tariff) charged(costs meter.Costs, status int) meter.Costs {
	code := config.Code(status)
	for i, name := range t.windows {
		rule, ok := t.plan.Charge[name]
		if ok && (slices.Contains(rule.Except, code) || len(rule.Only) > 0 && !slices.Contains(rule.Only, code)) {
			costs[i] = 0
		}
	}
	return costs
}
