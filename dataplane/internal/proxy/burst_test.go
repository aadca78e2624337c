package proxy

import (
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/explain"
)

func TestOnlyTheDefaultPoolGrows(t *testing.T) {
	const burst = 100
	for idle, reopened := range map[int]int64{config.DefaultIdle: 0, 65: burst - 65} {
		inBubble(t, strconv.Itoa(idle), func(t *testing.T) {
			var connections atomic.Int64
			q := &queueBench{cachedBench: new(cachedBench)}
			q.bench = newProxyOn(t, newMemoryNetwork(), func(c net.Conn) {
				connections.Add(1)
				q.serveUpstream(c)
			}, func(doc *config.Document) {
				api := doc.Providers["api"]
				api.Keepalive.Idle = idle
				doc.Providers["api"] = api
			})
			q.script(func(string, int) string { time.Sleep(time.Second); return okReply }) // virtual
			for range 2 {
				for range burst {
					q.launch(&explain.Question{Target: "/api/x"})
				}
				q.callers.Wait()
			}
			if got := connections.Load() - burst; got != reopened || len(q.sent()) != 2*burst {
				t.Errorf("the second burst opened %d connections, want %d", got, reopened)
			}
		})
	}
}
