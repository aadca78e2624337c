package efficiency

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/internal/rig"
)

// streamLoad is a kind of long-lived connection.
type streamLoad struct {
	name string
	// open makes one, which counts its events until the testbed stops.
	open func(ctx context.Context, r *testbed, events *atomic.Int64) error
	// push sends each an event, and returns how many it has sent.
	push func(r *testbed) int
}

// streamEvents is how many events a run has, at streamRate a second.
const streamEvents, streamRate = 20_000, 4000

// streamRuns is how many runs a median is taken of, by the number of connections. Each run has new
// processes. Their memory depends on when they collect garbage, most of all while it is small.
var streamRuns = map[int]int{200: 9, 2000: 5}

var headEvent = fmt.Appendf(nil, `{"jsonrpc":"2.0","method":"eth_subscription","params":{"subscription":"0x1","result":{"logsBloom":"0x%0900d"}}}`, 0)

func (e *Efficiency) sockets(ctx context.Context) error {
	return e.streams(ctx, streamLoad{"sockets", openSocket, func(r *testbed) int { return r.sockets.Push(headEvent) }}, "websocket: {}")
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

// streams compares a standalone node with that of the last release, at 200 and 2,000 connections.
// If nginx is installed, the notes show its costs too.
func (e *Efficiency) streams(ctx context.Context, l streamLoad, provider ...string) error {
	release, err := e.releaseBin(lastRelease, l.name)
	if err != nil || release == "" {
		return err
	}
	fronts := []front{e.ours(0, "", provider...), clusterFront(release, 0, "", provider...)}
	if _, err := exec.LookPath("nginx"); err == nil {
		fronts = append(fronts, nginxFront)
	}
	for _, n := range slices.Sorted(maps.Keys(streamRuns)) {
		var cpu, memory comparison
		for range streamRuns[n] {
			micros, kib, err := e.streamCosts(ctx, l, fronts, n)
			if err != nil {
				return err
			}
			cpu = append(cpu, micros)
			memory = append(memory, kib)
		}
		e.timing(fmt.Sprintf("%s: CPU per event at %d, against %s", l.name, n, lastRelease), middle(cpu.ratios(releaseColumn)), maxGrowth, "%s", cpu.note("µs"))
		e.row(fmt.Sprintf("%s: memory each at %d, against %s", l.name, n, lastRelease), middle(memory.ratios(releaseColumn)), maxGrowth, "%s", memory.note("KiB"))
	}
	return nil
}

// comparison has a row of costs for each run. Only costs of the same run are comparable.
type comparison [][]float64

const (
	currentColumn = iota
	releaseColumn
	nginxColumn
)

// ratios divides the cost of the current build by that in another column, for each run.
func (c comparison) ratios(column int) (ratios []float64) {
	for _, run := range c {
		ratios = append(ratios, run[currentColumn]/run[column])
	}
	return ratios
}

func (c comparison) note(unit string) string {
	var costs []float64
	for _, run := range c {
		costs = append(costs, run[currentColumn])
	}
	note := fmt.Sprintf("%.1f %s; each run: %.2f", middle(costs), unit, c.ratios(releaseColumn))
	if len(c[0]) > nginxColumn {
		note += fmt.Sprintf("; %.2f against nginx", middle(c.ratios(nginxColumn)))
	}
	return note
}

// streamCosts returns for each front the CPU time per event, and the growth of memory per connection.
func (e *Efficiency) streamCosts(ctx context.Context, l streamLoad, fronts []front, n int) (micros, kib []float64, err error) {
	all, err := e.startSideBySide(ctx, fronts)
	if err != nil {
		return nil, nil, err
	}
	defer all.stop()
	var events atomic.Int64
	idle, errIdle := all.resources()
	for range n {
		for _, r := range all {
			if err := l.open(ctx, r, &events); err != nil {
				return nil, nil, err
			}
		}
	}
	before, errBefore := all.resources()
	errPush := l.pushInTurns(ctx, all, n, &events)
	after, errAfter := all.resources()
	if err := cmp.Or(errIdle, errBefore, errPush, errAfter); err != nil {
		return nil, nil, err
	}
	for i := range all {
		micros = append(micros, float64((after[i].CPU-before[i].CPU).Microseconds())/streamEvents)
		kib = append(kib, float64(after[i].Anonymous-idle[i].Anonymous)/1024/float64(n))
	}
	return micros, kib, nil
}

// pushInTurns sends streamEvents through each testbed. They take short turns in
// random order, so that other work on the machine affects all alike.
func (l streamLoad) pushInTurns(ctx context.Context, all sideBySide, n int, events *atomic.Int64) error {
	order := rand.New(rand.NewPCG(1, 1)) //nolint:gosec // The order is no secret.
	turns := time.NewTicker(time.Duration(n) * time.Second / time.Duration(streamRate*len(all)))
	defer turns.Stop()
	for range streamEvents / n {
		for _, i := range order.Perm(len(all)) {
			<-turns.C
			pushed := l.push(all[i])
			rig.Poll(ctx, 10*time.Second, 5*time.Millisecond, func() bool { return events.Load() >= int64(pushed) })
			if arrived := events.Swap(0); arrived != int64(n) {
				return fmt.Errorf("%s: %d of %d streams are open, and %d events have arrived", all[i].urls[0], pushed, n, arrived)
			}
		}
	}
	return nil
}
