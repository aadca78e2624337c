//go:build docker

package docker

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
)

// A load is an open loop of requests that are never sent again: a rate, whatever
// the answers do. Half of them are POSTs; a third of the connections are used
// once, the others are kept for as long as the balancer keeps them.
type load struct {
	*rig.Traffic
	t    *testing.T
	kept *rig.Connections
	rate int // requests a second

	// These are counted at the end.
	posts, limited, limitedPosts int64
}

func startLoad(t *testing.T, addr string) *load { return startLoadAt(t, addr, 300) }

func startLoadAt(t *testing.T, addr string, rate int) *load {
	const keptConns, otherConns = 32, 16
	l := &load{t: t, rate: rate, kept: rig.NewConnections(addr, keptConns)}
	once, began := rig.NewConnections(addr, otherConns), time.Now().UnixNano()
	l.Traffic = rig.Load{Schedule: rig.Rate(rate), MaxOpen: keptConns + otherConns, Send: func(r rig.Request) rig.Response {
		conns, header := l.kept, []string(nil)
		if r.Number%3 == 0 {
			conns, header = once, []string{"Connection", "close"}
		}
		// No two requests are the same: none is answered from a cache.
		if !isPost(r) {
			return conns.Send("GET", fmt.Sprintf("/coingecko/test?n=%d.%d", began, r.Number), "", header...)
		}
		body := fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":"eth_getBalance","params":["%d.%d","latest"]}`, began, r.Number)
		return conns.Send("POST", "/alchemy", body, append(header, "Content-Type", "application/json")...)
	}}.Start(t.Context())
	return l
}

// isPost alternates in pairs, because two nodes that take turns would otherwise each get only one kind.
func isPost(r rig.Request) bool { return r.Number%4 < 2 }

func countPosts(results rig.Results) (n int64) {
	for _, r := range results {
		if isPost(r.Request) {
			n++
		}
	}
	return n
}

// end stops the load, prints its figures and fails the test if any request was
// lost, or fewer were sent than wanted.
func (l *load) end(atLeast int64) {
	l.t.Helper()
	sent := l.Stop()
	l.kept.Close()
	limited, lost := sent.With(http.StatusTooManyRequests), sent.Without(http.StatusOK, http.StatusTooManyRequests)
	l.posts, l.limited, l.limitedPosts = countPosts(sent), int64(len(limited)), countPosts(limited)
	l.t.Logf("%d requests at %d/s (%d POST): %d answered 200, %d answered 429, %d lost", len(sent), l.rate, l.posts, len(sent.With(http.StatusOK)), len(limited), len(lost))
	if len(limited) > 0 {
		l.t.Logf("the first 429:\n%s", limited.First())
	}
	if len(lost) > 0 {
		l.t.Errorf("%d of %d requests were lost:\n%s", len(lost), len(sent), lost.First())
	}
	if int64(len(sent)) < atLeast {
		l.t.Errorf("only %d requests were sent, want %d", len(sent), atLeast)
	}
}
