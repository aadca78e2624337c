package proxy

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/downstream/fast"
	"apiproxy.internal/dataplane/internal/sys/clock/clocktest"
)

// idleUpstream loses connections that were idle for longer than its timeout. The loss shows
// only with the next request, as when a close crosses that request on the network.
type idleUpstream struct {
	lose        func(net.Conn)
	timeout     atomic.Int64
	connections atomic.Int64
	writes      atomic.Int64 // including those that were lost
}

func (u *idleUpstream) serve(c net.Conn) {
	u.connections.Add(1)
	defer c.Close()
	in := bufio.NewReader(c)
	for {
		idleFrom := time.Now()
		r, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		io.Copy(io.Discard, r.Body)
		if r.Method == http.MethodPost {
			u.writes.Add(1)
		}
		if time.Since(idleFrom) > time.Duration(u.timeout.Load()) {
			u.lose(c)
			return
		}
		io.WriteString(c, "HTTP/1.1 200 OK\r\nCache-Control: no-store\r\nContent-Length: 2\r\n\r\nok")
	}
}

func TestWritesUseProvenConnections(t *testing.T) {
	const read, write = http.MethodGet, http.MethodPost
	const warm, cold, lost, unchecked = "warm", "cold", "lost", ""
	type step struct {
		timeout, idle int // in seconds: the upstream's timeout, and the pause before the request
		method, want  string
	}
	stories := map[string][]step{
		"a response proves its idle time and no more": {
			{99, 30, write, cold}, {99, 30, read, warm}, {99, 30, write, warm}, {99, 31, write, cold}, {99, 20, write, warm},
		},
		"silence proves nothing": {
			{20, 60, write, cold}, {20, 40, write, cold}, {20, 30, read, unchecked}, {20, 25, write, cold},
		},
		"a read meets a shortened timeout": {
			{99, 60, read, warm}, {20, 40, read, unchecked}, {20, 10, write, unchecked}, {20, 11, write, cold},
			{20, 10, write, warm}, {20, 15, read, warm}, {20, 15, write, warm},
		},
		"a write meets a shortened timeout": {
			{99, 60, read, warm}, {20, 40, write, lost}, {20, 0, write, cold}, {20, 30, write, cold}, {20, 11, write, cold},
		},
	}
	losses := map[string]func(net.Conn){
		"closed":   func(net.Conn) {},
		"firewall": func(c net.Conn) { io.Copy(io.Discard, c) },
		"408": func(c net.Conn) {
			io.WriteString(c, "HTTP/1.1 408 Request Timeout\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
		},
		"truncated": func(c net.Conn) { io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Le") },
	}
	for story, steps := range stories {
		for loss, lose := range losses {
			t.Run(story+"/"+loss, func(t *testing.T) {
				clocktest.Virtual(t, func(t *testing.T) {
					u := &idleUpstream{lose: lose}
					b := newProxyOn(t, newMemoryNetwork(), u.serve, nil)
					for i, s := range append([]step{{99, 0, read, cold}}, steps...) {
						u.timeout.Store(int64(s.timeout) * int64(time.Second))
						time.Sleep(time.Duration(s.idle) * time.Second) // virtual
						connections, writes := u.connections.Load(), u.writes.Load()
						status := sendEmpty(t, b, s.method)
						got := warm
						if status != http.StatusOK {
							got = lost
						} else if u.connections.Load() > connections {
							got = cold
						}
						if s.want != unchecked && got != s.want {
							t.Errorf("step %d, %s after %d s: %s, want %s", i, s.method, s.idle, got, s.want)
						}
						if sent := u.writes.Load() - writes; s.method == write && sent != 1 {
							t.Errorf("step %d: the write was sent %d times", i, sent)
						}
					}
				})
			})
		}
	}
}

// The schedule is that of the idle gaps in loadtest/bench/realpath.py.
func TestMostWritesAreWarmInTheSecondPeriod(t *testing.T) {
	gaps := []int{12, 30, 18, 24, 21}
	var writes, cold int64
	for lane := range 10 {
		clocktest.Virtual(t, func(t *testing.T) {
			u := &idleUpstream{}
			u.timeout.Store(int64(time.Hour))
			b := newProxyOn(t, newMemoryNetwork(), u.serve, nil)
			sendEmpty(t, b, http.MethodGet)
			for step := range 2 * len(gaps) {
				// Each gap is a little longer than the same one before it, which is the worst case.
				gap := time.Duration(gaps[(step+lane/2)%len(gaps)]) * time.Second
				time.Sleep(gap + time.Duration(step)*time.Millisecond) // virtual
				method, before := http.MethodGet, u.connections.Load()
				if (step+lane)%2 == 0 || step == 2*len(gaps)-1 {
					method = http.MethodPost
				}
				if status := sendEmpty(t, b, method); status != http.StatusOK {
					t.Errorf("lane %d, step %d: status %d", lane, step, status)
				}
				if method == http.MethodPost && step >= len(gaps) {
					writes++
					cold += u.connections.Load() - before
				}
			}
		})
	}
	t.Logf("%d of %d writes needed a new connection", cold, writes)
	if cold > writes/2 {
		t.Error("want at most half")
	}
}

func sendEmpty(t *testing.T, b *bench, method string) (status int) {
	ctx := requestCtx(t, method+" /api/x HTTP/1.1\r\nHost: proxy\r\nContent-Length: 0\r\n\r\n")
	ctx.Request.SetBodyStream(strings.NewReader(""), 0)
	fast.Serve(ctx, b.proxy)
	return ctx.Response.StatusCode()
}
