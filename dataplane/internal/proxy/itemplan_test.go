package proxy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/shared/explain"
)

const (
	coinList  = "/api/api/v3/simple/price?ids="
	tokenList = "/api/api/v3/simple/token_price/ethereum?contract_addresses="
)

// priceBench has a provider that does not know the ids with "unknown" or "dead" in them.
type priceBench struct {
	*queueBench
	echoes  bool // it writes keys as they were requested
	most    int  // it rejects longer lists; 0 = none
	credits atomic.Int64
}

func newPriceBench(t *testing.T, document string) *priceBench {
	b := &priceBench{queueBench: newQueueBench(t, document)}
	b.script(func(request string, _ int) string {
		time.Sleep(400 * time.Millisecond) // virtual
		_, list, _ := strings.Cut(strings.Fields(request)[1], "=")
		if b.most > 0 && strings.Count(list, ",") >= b.most {
			return reply("400 Bad Request", `{"status":{"error_code":10012}}`)
		}
		b.credits.Add(1)
		return reply("200 OK", "{"+strings.Join(b.members(list), ",")+"}", "Cache-Control: max-age=60", "Content-Type: application/json")
	})
	return b
}

func (b *priceBench) members(list string) (all []string) {
	for key := range strings.SplitSeq(list, ",") {
		id := strings.ToLower(key)
		if !b.echoes {
			key = id
		}
		if !strings.Contains(id, "unknown") && !strings.Contains(id, "dead") {
			all = append(all, fmt.Sprintf("%q:%q", key, id))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// round requests the lists, compares each response with the direct one, and returns the credits.
func (b *priceBench) round(route string, lists []string, parallel bool) int64 {
	b.t.Helper()
	before := b.credits.Load()
	var callers []*caller
	for _, list := range lists {
		c := b.launch(&explain.Question{Target: route + list})
		callers = append(callers, c)
		if !parallel {
			<-c.done
		}
	}
	for i, c := range callers {
		<-c.done
		got := strings.Split(strings.Trim(c.body, "{}"), ",")
		slices.Sort(got)
		if c.status != 200 || strings.Join(got, ",") != strings.Join(b.members(lists[i]), ",") {
			b.t.Errorf("%s: %d %s", lists[i], c.status, c.body)
		}
	}
	return b.credits.Load() - before
}

// portfolios numbers each format from 1, and has so many of them in one list.
func portfolios(count, each int, format string) (lists []string) {
	for i := range count {
		var ids []string
		for j := range each {
			ids = append(ids, fmt.Sprintf(format, 1+i*each+j))
		}
		lists = append(lists, strings.Join(ids, ","))
	}
	return lists
}

func TestItemsOfRealWalletsAreBoughtTogether(t *testing.T) {
	for name, row := range map[string]struct {
		route            string
		lists            []string
		parallel, echoes bool
		most             int
		credits          int64
	}{
		"each coin by itself":  {route: coinList, lists: portfolios(20, 1, "c%d"), parallel: true, credits: 1},
		"unknown tokens last":  {route: coinList, lists: portfolios(12, 1, "c0,c%d,unknown%[1]d"), credits: 1},
		"unknown tokens first": {route: coinList, lists: portfolios(12, 1, "dead%d,e0,e%[1]d"), credits: 1},
		"unknown and parallel": {route: coinList, lists: portfolios(12, 1, "c0,c%d,unknown%[1]d"), parallel: true, credits: 1},
		"one delisted id":      {route: coinList, lists: portfolios(12, 1, "c0,c%d,unknown"), credits: 1},
		"sweep":                {route: tokenList, lists: portfolios(20, 20, "0x%040x"), credits: 3},
		"long sweep":           {route: coinList, lists: portfolios(24, 50, "c%d"), credits: 3},
		"a lower limit":        {route: tokenList, lists: portfolios(20, 3, "0x%040x"), most: 30, credits: 3},
		"trailing slash":       {route: "/api/api/v3/simple/price/?ids=", lists: portfolios(12, 2, "c%d"), credits: 1},
		"lower-case keys":      {route: tokenList, lists: portfolios(8, 2, "0xAb%038x"), credits: 1},
		"keys as requested":    {route: tokenList, lists: portfolios(8, 2, "0xAb%038x"), echoes: true, credits: 1},
	} {
		inBubble(t, name, func(t *testing.T) {
			b := newPriceBench(t, "providers: {api: {UP, preset: coingecko-demo}}")
			b.echoes = row.echoes
			b.most = row.most
			b.round(row.route, row.lists, row.parallel)
			for round := range 7 {
				time.Sleep(61 * time.Second) // virtual
				if paid := b.round(row.route, row.lists, row.parallel); paid > row.credits {
					t.Errorf("round %d: %d credits, want %d", round+2, paid, row.credits)
				}
			}
		})
	}
}

func TestItemsWaitForQuotaTogether(t *testing.T) {
	inBubble(t, "page", func(t *testing.T) {
		b := newPriceBench(t, `rate_limit: {per_provider: {api: {rate: 0.01, burst: 1}}}
providers: {api: {UP, max_wait: 60s, cache_items: [{path: /p, param: ids, max_ids: 50, max_url_length: 900}]}}`)
		b.round("/api/p?ids=", portfolios(1, 20, "c%d"), false)
		time.Sleep(61 * time.Second) // virtual
		if paid := b.round("/api/p?ids=", portfolios(20, 1, "c%d"), true); paid != 1 {
			t.Errorf("%d credits", paid)
		}
	})
}

func TestItemsAgreeWithDirectResponsesInParallel(t *testing.T) {
	var ids []string
	for _, format := range []string{"0xAb%038x", "0xab%038x", "0xaB%038x", "0xDEAD%036x", "c%d", "unknown%d", "So1ana%d"} {
		ids = append(ids, portfolios(3, 1, format)...)
	}
	for seed := range uint64(8) {
		inBubble(t, fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			b := newPriceBench(t, "providers: {api: {UP, preset: coingecko-analyst}}")
			b.echoes = seed%2 == 0
			for range 40 {
				lists := make([]string, 1+r.IntN(6))
				for i := range lists {
					r.Shuffle(len(ids), func(x, y int) { ids[x], ids[y] = ids[y], ids[x] })
					lists[i] = strings.Join(ids[:1+r.IntN(4)], ",")
				}
				b.round(tokenList, lists, true)
				time.Sleep(time.Duration(r.IntN(50)) * time.Second) // virtual
			}
		})
	}
}

func TestItemsNoticeANewPrice(t *testing.T) {
	for _, read := range []int{3, 99} { // The provider cuts longer lists.
		b := newItemBench(t)
		b.prices("a,b,c", "a,b,c")
		b.get("/api/price?ids=x")
		b.skip(61 * time.Second)
		b.serve(func(list string) string {
			ids := strings.Split(list, ",")
			return strings.ReplaceAll(pricesReply(strings.ReplaceAll(strings.Join(ids[:min(read, len(ids))], ","), "x", "y")), `"y"`, `"x"`)
		})
		b.get("/api/price?ids=a")
		if _, body := b.get("/api/price?ids=x"); !strings.Contains(body, `"x"`) {
			t.Errorf("%d ids are read: %s", read, body)
		}
	}
}

func TestItemsWithNewerDataStay(t *testing.T) {
	b := newItemBench(t)
	serve := func(age, body string) {
		b.answer(reply("200 OK", body, "Cache-Control: max-age=60", "Age: "+age, "Content-Type: application/json"))
	}
	serve("20", `{"a":1,"b":1}`)
	b.get("/api/price?ids=a,b")
	for _, step := range []struct{ ids, age, sent, want string }{
		{"a", "0", `{"a":3}`, `{"a":3}`},
		{"a,c", "10", `{"a":2,"c":2}`, `{"a":3,"c":2}`},
	} {
		serve(step.age, step.sent)
		_, body := b.do("GET /api/price?ids=" + step.ids + " HTTP/1.1\r\nHost: proxy\r\nCache-Control: no-cache\r\n\r\n")
		if body != step.want {
			t.Errorf("%s: %s, want %s", step.ids, body, step.want)
		}
	}
	b.want("/api/price?ids=a,b", 200, `{"a":3,"b":1}`, "", 3)
	b.want("/api/price?ids=c,a", 200, `{"a":3,"c":2}`, "", 3)
}

func TestItemsThatWaitedDoNotTryARejectedLength(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		b := newPriceBench(t, "providers: {api: {UP, preset: coingecko-demo}}")
		b.most = 30
		lists := portfolios(12, 5, "0x%040x")
		b.round(tokenList, lists, true)
		time.Sleep(61 * time.Second) // virtual
		paid := b.round(tokenList, lists, true)
		if rejected := int64(len(b.sent())-len(lists)) - paid; rejected != 1 {
			t.Errorf("%d lists are rejected, want 1", rejected)
		}
	})
}
