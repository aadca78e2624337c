package proxy

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/cache/tier/tiertest"
	"apiproxy.internal/shared/config"
)

const (
	asShop  = "X-Proxy-Token: " + shopToken
	asOther = "X-Proxy-Token: " + otherToken

	unplanned = "providers: {api: {UP}}\n"
)

// twoCallers are shop and other, with these further settings.
func twoCallers(shop, other string) string {
	caller := func(token, settings string) string {
		return "{tokens: [{sha256: '" + config.HashedToken("a", token).SHA256 + "'}], " + settings + "}"
	}
	return "callers: {shop: " + caller(shopToken, shop) + ", other: " + caller(otherToken, other) + "}\n"
}

func budgetOf(window string) string { return "budgets: {api: {w: {" + window + "}}}" }

func cacheable(string, int) string { return reply("200 OK", "stored", "Cache-Control: max-age=60") }

func TestBudgetIsSettledWithTheAccount(t *testing.T) {
	const month = "windows: {month: {limit: 100, per: month}, second: {limit: 50, per: 1s}}, costs: [{path: '*', cost: 1, month: 10}]"
	for name, c := range map[string]struct {
		doc, response string
		served        int
	}{
		"no plan":       {unplanned, okReply, 30},
		"longest price": {planned(month, ""), okReply, 3},
		"actual":        {planned(month+", actual: {header: x-cost}", ""), reply("200 OK", "", "X-Cost: 5"), 5},
	} {
		inBubble(t, name, func(t *testing.T) {
			q := newQueueBench(t, c.doc+twoCallers(budgetOf("limit: 30, per: day"), ""))
			q.script(func(string, int) string { return c.response })
			for i := range c.served {
				q.start(numbered("/api/", i), asShop).want(t, 200, 0, `RateLimit-Policy: "budget/shop/api/w";q=30`)
			}
			for range 20 { // which would spend the account, if they were charged to it
				q.start("/api/over", asShop).want(t, 429, 0, `"limit":"caller"`, "the budget w of caller shop at api")
			}
			q.start("/api/other", asOther).want(t, 200, 0)
			if n := len(q.sent()); n != c.served+1 {
				t.Errorf("the provider got %d requests", n)
			}
		})
	}
}

func TestBudgetKeepsWhatIsNotCharged(t *testing.T) {
	inBubble(t, "refused by the account, or free", func(t *testing.T) {
		q := newQueueBench(t, planned(slowWindow+", charge: {second: {except: [404]}}", "")+twoCallers(budgetOf("limit: 2, per: day"), ""))
		q.script(func(request string, n int) string {
			if strings.Contains(request, "/missing") {
				return reply("404 Not Found", "", "Cache-Control: no-store")
			}
			return cacheable(request, n)
		})
		q.start("/api/missing", asShop).want(t, 404, 0)
		q.start("/api/1", asShop).want(t, 200, 0)
		q.start("/api/2", asShop).want(t, 429, 0, `"limit":"window"`)
		time.Sleep(time.Second) // virtual
		q.start("/api/2", asShop).want(t, 200, 0)
		time.Sleep(time.Second) // virtual
		q.start("/api/3", asShop).want(t, 429, 0, `"limit":"caller"`)
		q.start("/api/1", asShop).want(t, 200, 0, "stored")
	})
}

func TestBudgetAfterIdling(t *testing.T) {
	inBubble(t, "standalone", func(t *testing.T) {
		q := newQueueBench(t, unplanned+twoCallers(budgetOf("limit: 2, per: day"), ""))
		for i, status := range []int{200, 200, 429} {
			q.start(numbered("/api/", i), asShop).want(t, status, 0)
			time.Sleep(2 * time.Minute) // virtual
		}
	})
}

func TestUnenforcedQuotasOnlyCount(t *testing.T) {
	const off = "{rate: 1, burst: 1, enforce: false}"
	for scope, doc := range map[string]string{
		"caller":       twoCallers("max_wait: 5s, budgets: {api: {d: {limit: 1, per: day, enforce: false}, s: {limit: 1, per: 1s, enforce: false}}}", ""),
		"global":       twoCallers("", "") + "rate_limit: {global: " + off + "}",
		"per_provider": twoCallers("max_wait: 5s", "") + "rate_limit: {per_provider: {api: " + off + "}}",
	} {
		inBubble(t, scope, func(t *testing.T) {
			q := newQueueBench(t, unplanned+doc)
			for i := range 3 {
				c := q.start(numbered("/api/", i), asShop)
				c.want(t, 200, 0)
				if strings.Contains(c.fields, "RateLimit") {
					t.Errorf("the caller is told to slow down: %s", c.fields)
				}
			}
			if log := strings.Join(q.lines(3), "\n"); strings.Count(log, `"would_refuse":"`+scope+`"`) != 2 {
				t.Errorf("logged %s", log)
			}
		})
	}
}

func TestOneCallersWaitIsNotAnothers(t *testing.T) {
	for _, shared := range []bool{false, true} {
		inBubble(t, "budget", func(t *testing.T) {
			q := newQueueBench(t, "providers: {api: {UP, max_wait: 5s}}\n"+twoCallers(budgetOf("limit: 1, per: 2s"), ""))
			q.script(cacheable)
			if shared {
				q.share(t, new(tiertest.Memory))
			}
			q.start("/api/first", asShop).want(t, 200, 0)
			waits, merges := q.start("/api/same", asShop), q.start("/api/same", asShop)
			q.start("/api/same", asOther).want(t, 200, 0)
			waits.want(t, 200, 2)
			merges.want(t, 200, 2)
		})
	}
	inBubble(t, "priority", func(t *testing.T) {
		q := newQueueBench(t, onePerSecond("max_wait: 10s")+twoCallers("priority: low", "priority: high"))
		q.script(cacheable)
		for i := range 5 {
			q.start(numbered("/api/", i), asShop)
		}
		low := q.start("/api/same", asShop)
		high := []*caller{q.start("/api/same", asOther), q.start("/api/same", asOther)}
		<-low.done
		for _, c := range high {
			<-c.done
			if c.status != 200 || c.took > 2*time.Second || low.took < 4*time.Second {
				t.Errorf("high: %d after %v, low after %v", c.status, c.took, low.took)
			}
		}
		if n := strings.Count(q.paths(), "/same"); n > 2 {
			t.Errorf("sent %d times for two callers", n)
		}
	})
}
