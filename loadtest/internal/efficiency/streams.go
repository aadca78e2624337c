package efficiency

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/internal/rig"
)

// streamLoad is a kind of long-lived connection.
type streamLoad struct {
	name string
	// rounds is how many measurements a median is taken of. Figures close to their targets need several.
	rounds int
	// open makes one, which counts its events until the testbed stops.
	open func(ctx context.Context, r *testbed, events *atomic.Int64) error
	// push sends each an event, and returns how many it has sent.
	push func(r *testbed) int
}

// streamEvents is how many events a run has, at streamRate a second.
const streamEvents, streamRate = 20_000, 4000

var headEvent = fmt.Appendf(nil, `{"jsonrpc":"2.0","method":"eth_subscription","params":{"subscription":"0x1","result":{"logsBloom":"0x%0900d"}}}`, 0)

func (e *Efficiency) sockets(ctx context.Context) error {
	return e.streams(ctx, streamLoad{"sockets", 1, openSocket, func(r *testbed) int { return r.sockets.Push(headEvent) }}, e.ours(0, "", "websocket: {}"))
}

func openSocket(ctx context.Context, r *testbed, events *atomic.Int64) error {
	c, resp, err := websocket.DefaultDialer.DialContext(ctx, "ws"+strings.TrimPrefix(r.urls[0], "http")+"ws", nil)
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	r.cleanup = append(r.cleanup, func() { _ = c.Close() })
	go func() {
		for _, _, err := c.ReadMessage(); err == nil; _, _, err = c.ReadMessage() {
			events.Add(1)
		}
	}()
	return nil
}

// streams compares ours with nginx at 200 and 2,000 connections.
func (e *Efficiency) streams(ctx context.Context, l streamLoad, ours front) error {
	if _, err := exec.LookPath("nginx"); err != nil {
		fmt.Fprintf(e.out, "| %s | | | skipped | nginx is not installed |\n", l.name)
		return nil
	}
	for _, n := range []int{200, 2000} {
		var cpus, kibs [2][]float64
		for range l.rounds {
			for i, f := range []front{nginxFront, ours} {
				cpu, kib, err := e.streamCost(ctx, l, f, n)
				if err != nil {
					return err
				}
				cpus[i], kibs[i] = append(cpus[i], cpu), append(kibs[i], kib)
			}
		}
		cpu, baseCPU, kib, baseKiB := middle(cpus[1]), middle(cpus[0]), middle(kibs[1]), middle(kibs[0])
		e.timing(fmt.Sprintf("%s: CPU per event at %d, against nginx", l.name, n), cpu/baseCPU, 1.2, "%.1f µs and %.1f µs", cpu, baseCPU)
		e.row(fmt.Sprintf("%s: memory each at %d, against nginx", l.name, n), kib/baseKiB, 1.5, "%.0f KiB and %.0f KiB", kib, baseKiB)
	}
	return nil
}

// streamCost is the CPU time per event in µs, and the growth of resident memory per connection in KiB.
func (e *Efficiency) streamCost(ctx context.Context, l streamLoad, f front, n int) (cpu, kib float64, err error) {
	r, err := e.startTestbed(ctx, steadyProvider(0, nil), f)
	if err != nil {
		return 0, 0, err
	}
	defer r.stop()
	var events atomic.Int64
	idle, err := r.resources()
	if err != nil {
		return 0, 0, err
	}
	for range n {
		if err := l.open(ctx, r, &events); err != nil {
			return 0, 0, err
		}
	}
	before, err := r.resources()
	if err != nil {
		return 0, 0, err
	}
	sent, begin := 0, time.Now()
	for round := 1; round <= streamEvents/n; round++ {
		rig.Sleep(ctx, time.Until(begin.Add(time.Duration(round*n)*time.Second/streamRate)))
		sent += l.push(r)
	}
	rig.Poll(ctx, 10*time.Second, 10*time.Millisecond, func() bool { return events.Load() >= int64(sent) })
	after, err := r.resources()
	if sent == 0 || events.Load() != int64(sent) {
		err = errors.Join(err, fmt.Errorf("%d of %d events have arrived", events.Load(), sent))
	}
	return float64((after.CPU - before.CPU).Microseconds()) / float64(sent), float64(after.Resident-idle.Resident) / 1024 / float64(n), err
}
