package proxy

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/cache/deflated"
	"apiproxy.internal/dataplane/internal/cache/items"
	"apiproxy.internal/dataplane/internal/metering/signal"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/explain"
	"apiproxy.internal/shared/wire"
)

func withItems(doc *config.Document) {
	api := doc.Providers["api"]
	api.CacheKey = &config.KeyRules{Normalize: true}
	api.CacheItems = []config.ItemRoute{{Path: "/price", Param: "ids", OtherParams: []string{"vs"}, MaxIDs: 6, MaxURLLength: 120}}
	doc.Providers["api"] = api
}

func queryOfRequest(request string) url.Values {
	target, _ := url.Parse(strings.Fields(request)[1])
	return target.Query()
}

// directPrices ignores the case of ids, and does not know those that begin with x.
func directPrices(query url.Values, readAt func(id string) int64) string {
	members := map[string]bool{}
	for id := range strings.SplitSeq(strings.ToLower(query.Get("ids")+","+query.Get("names")), ",") {
		id = strings.TrimSpace(id)
		if id != "" && id[0] != 'x' {
			members[fmt.Sprintf(`%q:{%q: 1.50e-%d, "at":%d}`, id, query.Get("vs"), id[0], readAt(id))] = true
		}
	}
	return "{" + strings.Join(slices.Sorted(maps.Keys(members)), ",") + "}"
}

func pricesOf(ids string) string {
	return directPrices(url.Values{"ids": {ids}}, func(string) int64 { return 0 })
}

func pricesReply(ids string) string {
	return reply("200 OK", pricesOf(ids), "Cache-Control: max-age=60", "Content-Type: application/json")
}

type itemBench struct {
	*cachedBench
	sent chan string
}

func newItemBench(t *testing.T) *itemBench {
	b := &itemBench{newCachedBench(t, withItems), make(chan string, 16)}
	b.serve(pricesReply)
	return b
}

func (b *itemBench) serve(respond func(ids string) string) {
	b.script.Store(new(func(request string) string {
		ids := queryOfRequest(request).Get("ids")
		b.sent <- ids
		return respond(ids)
	}))
}

func (b *itemBench) wantSent(want ...string) {
	b.t.Helper()
	var sent []string
	for len(b.sent) > 0 {
		sent = append(sent, <-b.sent)
	}
	if !slices.Equal(sent, want) {
		b.t.Errorf("sent %q, want %q", sent, want)
	}
}

// prices expects the right response, and these lists at the provider.
func (b *itemBench) prices(ids string, sent ...string) {
	b.t.Helper()
	if resp, body := b.get("/api/price?ids=" + ids); resp.StatusCode != 200 || body != pricesOf(ids) {
		b.t.Errorf("%s: %d %s", ids, resp.StatusCode, body)
	}
	b.wantSent(sent...)
}

func (b *itemBench) wantBackOff(want bool) {
	b.t.Helper()
	if paths := b.snap.Plans[0].ItemBackOffs(b.proxy.Clock()); (paths != nil) != want {
		b.t.Errorf("routes that back off: %q", paths)
	}
}

func TestItemsAreRequestedTogether(t *testing.T) {
	b := newItemBench(t)
	b.prices("a,b,x", "a,b,x")
	b.prices("b")
	b.skip(61 * time.Second)
	b.prices("c", "c,b,x,a")
	b.prices("a,c,x")
	b.prices("x1,x2,x3,x4,x5,x6", "x1,x2,x3,x4,x5,x6")
	b.prices("d,e,f,g", "d,e,f,g,x1,a")
	b.prices("b,g")
	long := strings.Repeat("h", 100)
	b.prices(long, long)
	r, err := b.proxy.Preview(&explain.Question{Target: "/api/price?ids=a,d"})
	if err != nil || !r.Cache.Assembled {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestItemsAgreeWithDirectResponses(t *testing.T) {
	spellings := strings.Split("a,b,c,d,e,f,g,a,b,c,d,e,a-2,x,x2,%61,a%2D2,,A,+b,%2561", ",")
	for seed := range uint64(4) {
		r := rand.New(rand.NewPCG(seed, 0))
		n := newNodes(t, 1+2*int(seed%2), withItems)
		var now atomic.Int64
		n.all[0].script.Store(new(func(request string) string {
			body := directPrices(queryOfRequest(request), func(string) int64 { return now.Load() })
			fields := []string{"Cache-Control: max-age=6000", "Content-Type: application/json", fmt.Sprintf(`ETag: "%x"`, body)}
			if strings.Contains(request, "gzip") {
				return reply("200 OK", string(deflated.Compress([]byte(body))), append(fields, "Content-Encoding: gzip")...)
			}
			return reply("200 OK", body, fields...)
		}))
		paidAt := map[string]int64{}
		var paidByURL int64
		for range 300 {
			ids := make([]string, 1+r.IntN(3))
			for i := range ids {
				ids[i] = spellings[r.IntN(len(spellings))]
			}
			query := "ids=" + strings.Join(ids, []string{",", "%2C"}[r.IntN(2)]) + []string{"&vs=usd", "&vs=eur"}[r.IntN(2)]
			if r.IntN(15) == 0 {
				query += []string{"&names=n", "&ids=g"}[r.IntN(2)]
			}
			values, _ := url.ParseQuery(query)
			if at, paid := paidAt[values.Encode()]; !paid || now.Load()-at >= 6000 {
				paidAt[values.Encode()] = now.Load()
				paidByURL++
			}
			resp, body := n.get(r.IntN(len(n.all)), "/api/price?"+query, "Accept-Encoding: "+[]string{"gzip", "identity"}[r.IntN(2)])
			if coding := resp.Header.Get("Content-Encoding"); coding != "" {
				body = string(signal.Decode([]byte(coding), []byte(body), 1<<20))
			}
			var read map[string]struct{ At int64 }
			json.Unmarshal([]byte(body), &read)
			var oldest int64
			direct := directPrices(values, func(id string) int64 {
				oldest = max(oldest, now.Load()-read[id].At)
				return read[id].At
			})
			age, _ := strconv.ParseInt(resp.Header.Get("Age"), 10, 64)
			tag := resp.Header.Get("ETag")
			if body != direct || oldest > 6000 || age < oldest || (tag != "" && tag != fmt.Sprintf(`"%x"`, body)) {
				t.Fatalf("seed %d, %s: %s, want %s with age %d; %v", seed, query, body, direct, oldest, resp.Header)
			}
			if r.IntN(25) == 0 {
				for _, b := range n.all {
					b.shared.Load().Flush(t.Context())
					b.ahead.Add(int64(2500 * time.Second))
				}
				n.store.Age(2500 * time.Second)
				now.Add(2500)
			}
		}
		if 4*n.asked() > 3*paidByURL {
			t.Errorf("seed %d: paid %d, and a cache of whole responses %d", seed, n.asked(), paidByURL)
		}
	}
}

func TestItemsBackOffAndRecover(t *testing.T) {
	for name, rejection := range map[string]string{
		"414":         reply("414 URI Too Long", ""),
		"403":         reply("403 Forbidden", "blocked"),
		"redirect":    reply("301 Moved", "", "Location: /price?ids=b,a"),
		"array":       reply("200 OK", "[]"),
		"other key":   reply("200 OK", `{"error":1}`),
		"repeated":    reply("200 OK", `{"b":1,"b":2}`),
		"broken":      reply("200 OK", `{"b":1`),
		"empty":       reply("200 OK", `{}`),
		"too large":   reply("200 OK", `{"b":"`+strings.Repeat("1", 2<<20)+`"}`),
		"bad content": reply("200 OK", `{"b":1}`, "Content-Encoding: gzip"),
	} {
		t.Run(name, func(t *testing.T) {
			b := newItemBench(t)
			b.serve(func(ids string) string {
				if len(ids) > 1 {
					return rejection
				}
				return pricesReply(ids)
			})
			b.prices("a", "a")
			b.prices("b", "b,a", "b")
			b.prices("c", "c")
			b.prices("a,c")
			b.wantBackOff(true)
			b.serve(pricesReply)
			b.skip(5 * time.Minute)
			b.wantBackOff(false)
			if name == "empty" { // It has left out a, which is no longer added.
				b.prices("d", "d,c")
				b.prices("e", "e,b,d,c")
				return
			}
			b.prices("d", "d,a")
			b.prices("e", "e,c,b,d,a")
		})
	}
}

func TestItemsOfOthersSurviveBadIDs(t *testing.T) {
	b := newItemBench(t)
	b.prices("a,b", "a,b")
	b.serve(func(ids string) string { return reply("400 Bad Request", ids) })
	b.want("/api/price?ids=x1", 400, "x1", "", 3)
	b.want("/api/price?ids=x2", 400, "x2", "", 4)
	b.wantSent("x1,a,b", "x1", "x2")
	b.serve(pricesReply)
	b.skip(61 * time.Second)
	b.prices("b", "b,a")
}

func TestItemsCutFromAListAreNotAbsent(t *testing.T) {
	b := newItemBench(t)
	b.serve(func(ids string) string { return pricesReply(ids[:min(len(ids), 3)]) })
	b.prices("a,b", "a,b")
	b.skip(61 * time.Second)
	b.prices("c", "c,a,b")
	b.prices("b", "b,c,a")
	b.wantBackOff(false)
}

func TestItemsCutFromASortedListAreRequestedAgain(t *testing.T) {
	b := newItemBench(t)
	b.serve(func(ids string) string {
		sorted := slices.Sorted(strings.SplitSeq(ids, ","))
		return pricesReply(strings.Join(sorted[:min(len(sorted), 3)], ","))
	})
	b.prices("a,b", "a,b")
	b.prices("c", "c,a,b")
	b.prices("d", "d,c,a,b", "d")
	b.prices("d")
	b.wantBackOff(true)
}

func TestItemsCutFromAnotherCallersListAreNotAbsent(t *testing.T) {
	for _, long := range []string{"a,b,c,d,e", "a,a,a,e", "a,x,b,e"} {
		b := newItemBench(t)
		b.serve(func(ids string) string { return pricesReply(ids[:min(len(ids), 5)]) })
		b.get("/api/price?ids=a,b,c&vs=eur")
		b.get("/api/price?ids=" + long)
		b.want("/api/price?ids=e", 200, pricesOf("e"), "", 3)
	}
}

func TestItemsConfirmUnknownIDsOnce(t *testing.T) {
	b := newItemBench(t)
	b.prices("a,b,c", "a,b,c")
	b.prices("x1", "x1,a,b,c", "x1")
	b.prices("x2", "x2,a,b")
	b.prices("a,x1,x2")
	b.skip(5 * time.Minute)
	b.prices("x3", "x3,a,b")
	b.prices("a2", "a2,c,a,x1,b")
	b.wantBackOff(false)
}

func TestItemsPayOnceForUnknownIDs(t *testing.T) {
	b := newItemBench(t)
	b.prices("a,b", "a,b")
	b.prices("x1,y", "x1,y,a,b")
	b.prices("x2", "x2,y,a,x1,b")
	b.prices("a,x1,x2")
	b.wantBackOff(false)
}

func TestItemsAreSharedWithOneWrite(t *testing.T) {
	for _, row := range []struct {
		lists  []string
		writes uint64
	}{
		{[]string{"a,b", "c", "d,a"}, 3},
		{[]string{"y", "a,x", "b"}, 4},                 // The last list lacks the unknown id.
		{[]string{"a,b,c,d", "e,f,g,h", "i,j,k,l"}, 6}, // They displace each other.
	} {
		n := newNodes(t, 2, withItems)
		n.all[0].script.Store(new(func(request string) string { return pricesReply(queryOfRequest(request).Get("ids")) }))
		for node := range n.all {
			for _, ids := range row.lists {
				_, body := n.get(node, "/api/price?ids="+ids)
				if body != pricesOf(ids) {
					t.Errorf("%s: %s", ids, body)
				}
			}
		}
		writes := n.all[0].shared.Load().Stats().Written
		if writes != row.writes || n.asked() != int64(len(row.lists)) {
			t.Errorf("%q: %d writes, %d requests", row.lists, writes, n.asked())
		}
	}
}

func TestItemsServeConditionalRequests(t *testing.T) {
	b := newItemBench(t)
	b.prices("a,b", "a,b")
	b.script.Store(new(func(request string) string {
		if strings.Contains(request, "If-None-Match") {
			return reply("304 Not Modified", "")
		}
		return pricesReply(queryOfRequest(request).Get("ids"))
	}))
	b.skip(61 * time.Second)
	for _, id := range []string{"c", "a"} {
		resp, body := b.do("GET /api/price?ids=" + id + " HTTP/1.1\r\nHost: proxy\r\nIf-None-Match: \"1\"\r\n\r\n")
		if resp.StatusCode != 200 || body != pricesOf(id) {
			t.Errorf("%s: %d %s", id, resp.StatusCode, body)
		}
	}
	b.want("/api/price?ids=b", 200, pricesOf("b"), "", 2)
}

func TestItemsStayOutOfErrors(t *testing.T) {
	for _, status := range []int{401, 429, 500, 503} {
		for body, want := range map[string]string{
			`{"status":"no"}`:              `{"status":"no"}`,
			"no: own,other,status":         "no: own",
			"no: own%2Cother%2Cstatus":     "no: own",
			"no: own%2cother":              "",
			`{"errors":{"other":"wrong"}}`: "",
		} {
			b := newItemBench(t)
			b.prices("other,status", "other,status")
			b.serve(func(ids string) string { return reply(fmt.Sprint(status, " No"), body, "X-Query: "+ids) })
			if resp := b.want("/api/price?ids=own", status, want, "", 2); resp.Header.Get("X-Query") != "" {
				t.Error(resp.Header)
			}
			b.wantBackOff(false)
		}
	}
}

func TestItemsThatMakeTheProviderFail(t *testing.T) {
	b := newCachedBench(t, func(doc *config.Document) {
		withItems(doc)
		api := doc.Providers["api"]
		api.Retry = config.Retry{Times: 1, Delay: config.Duration(time.Millisecond)}
		doc.Providers["api"] = api
	})
	b.script.Store(new(func(request string) string {
		if ids := queryOfRequest(request).Get("ids"); len(ids) == 1 {
			return pricesReply(ids)
		}
		return reply("502 Bad Gateway", "")
	}))
	for id, sent := range []int64{1, 3, 5, 7, 8, 9} {
		b.want(fmt.Sprint("/api/price?ids=", id), 200, pricesOf(fmt.Sprint(id)), "", sent)
	}
}

func TestItemsAreDegraded(t *testing.T) {
	b := newItemBench(t)
	b.prices("a,b", "a,b")
	b.answer(reply("503 Unavailable", ""))
	b.skip(70 * time.Second)
	if resp := b.want("/api/price?ids=a", 200, pricesOf("a"), "api-proxy; fwd=stale", 2); resp.Header.Get("X-Degraded") != "cache" {
		t.Error(resp.Header)
	}
	b.want("/api/price?ids=a,c", 503, "", "", 3)
}

func TestItemsAreSharedAndPurged(t *testing.T) {
	for _, row := range []struct {
		purge wire.Purge
		sent  int64
	}{
		{wire.Purge{Provider: "api"}, 3},
		{wire.Purge{Prefix: "/api/pri"}, 3},
		{wire.Purge{Prefix: "/api/price?ids=a"}, 3},
		{wire.Purge{Exact: "/api/price?ids=a"}, 3},
		{wire.Purge{Exact: "/api/pri?ids=a"}, 2},
		{wire.Purge{Provider: "other"}, 2},
	} {
		n := newNodes(t, 2, withItems)
		purge := func(what wire.Purge) {
			for _, b := range n.all {
				b.purge(what)
				b.purges.Store(b.purges.Load().Hear(b.state.SharedPurges(b.purged)))
			}
		}
		purge(wire.Purge{Exact: "/"})
		n.all[0].script.Store(new(func(request string) string { return pricesReply(queryOfRequest(request).Get("ids")) }))
		n.get(0, "/api/price?ids=a,b,c&vs=eur") // This shows that three ids are not cut.
		n.get(0, "/api/price?ids=a,b,x")
		n.get(0, "/api/price?ids=x1,x2,x3,x4,x5,x6") // Unknown ids do not replace the shared items.
		if _, body := n.get(1, "/api/price?ids=x,b"); body != pricesOf("b") || n.asked() != 3 {
			t.Errorf("%s after %d requests", body, n.asked())
		}
		purge(row.purge)
		if _, body := n.get(1, "/api/price?ids=a"); body != pricesOf("a") || n.asked() != 1+row.sent {
			t.Errorf("%+v: %s after %d requests", row.purge, body, n.asked())
		}
	}
}

func TestItemsObeyVaryAndPrivate(t *testing.T) {
	for _, field := range []string{"Vary: X-Env", "Cache-Control: private"} {
		b := newItemBench(t)
		b.serve(func(ids string) string { return reply("200 OK", pricesOf(ids), "Cache-Control: max-age=60", field) })
		b.do("GET /api/price?ids=a,b HTTP/1.1\r\nHost: proxy\r\nX-Env: test\r\n\r\n")
		b.want("/api/price?ids=a", 200, pricesOf("a"), "api-proxy; fwd=", 2)
	}
}

func TestItemsKeepTheirBackOffOverAReload(t *testing.T) {
	b := newItemBench(t)
	apply := func(maxIDs int) {
		doc := *sharedDefaults()
		doc.Providers = map[string]config.Provider{"api": doc.Providers["coingecko"]}
		withItems(&doc)
		api := doc.Providers["api"]
		api.Upstream = "http://" + b.upstream.addr
		api.CacheItems[0].MaxIDs = maxIDs
		doc.Providers["api"] = api
		if err := b.state.Apply(&doc, b.proxy.Clock(), func(s *snapshot.Snapshot) { b.snap = s }); err != nil {
			t.Fatal(err)
		}
	}
	apply(6)
	b.snap.Plans[0].ItemRoutes[0].Plan.Reject(&items.Order{}, b.proxy.Clock())
	apply(6)
	b.wantBackOff(true)
	apply(3)
	b.wantBackOff(false)
}

func TestItemsInPresets(t *testing.T) {
	for settings, paid := range map[string]int{"coingecko-demo": 1, "coingecko-demo, cache_items: []": 2, "coingecko": 2} {
		for _, route := range []string{"price?ids=", "token_price/ethereum?contract_addresses="} {
			inBubble(t, settings, func(t *testing.T) {
				q := newQueueBench(t, "providers: {api: {UP, preset: "+settings+"}}")
				q.serveJSON("200 OK", pricesOf("a,b"))
				q.fetch("/api/api/v3/simple/" + route + "a,b&vs_currencies=usd")
				q.fetch("/api/api/v3/simple/" + route + "b&vs_currencies=usd")
				q.wantPaid(paid)
			})
		}
	}
}
