package accuracy

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	waitingRequests = 5000
	// wholeWindow is the query of a request that costs the whole window. After it, nobody's turn
	// comes until the period ends.
	wholeWindow = "whole=1"
	// mostWaitingCPU is in cores above the idle node's. Waking each request ten times a second
	// takes several times as much.
	mostWaitingCPU = 0.02
	observeTime    = 4 * sec
)

// measureWaiting lets requests wait at one node, and observes its process while none is served.
func (r *planRun) measureWaiting(ctx context.Context, to *client, row *Row) error {
	r.plan.short.avoidBoundary(ctx, 20*sec)
	what := r.request()
	whole := what
	whole.target += "&" + wholeWindow
	row.Targets = fmt.Sprintf("over 0, all wait, <= %g core more than idle", mostWaitingCPU)
	if q := to.send(whole, 0); q.status != http.StatusOK {
		row.miss("the request for the whole window got status %d", q.status)
		return nil
	}
	idleCPU, idleBytes, err := to.process.observe(ctx, observeTime/2)
	if err != nil {
		return err
	}
	var (
		conns   []net.Conn
		readers sync.WaitGroup
		ended   atomic.Int64
	)
	defer func() {
		for _, conn := range conns {
			_ = conn.Close()
		}
		readers.Wait()
		pause(ctx, sec) // the node lets them go before the next row
	}()
	for n := range waitingRequests {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", to.process.addr)
		if err != nil {
			return fmt.Errorf("connection %d (see ulimit -n): %w", n+1, err)
		}
		conns = append(conns, conn)
		target := strings.ReplaceAll(what.target, "{n}", strconv.Itoa(n))
		if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", target, to.process.addr); err != nil {
			return err
		}
		readers.Go(func() {
			_, _ = conn.Read(make([]byte, 1))
			ended.Add(1)
		})
	}
	pause(ctx, 2*sec) // the node reads them
	cpu, bytes, err := to.process.observe(ctx, observeTime)
	if err != nil {
		return err
	}
	row.Offered, row.Seconds = waitingRequests, observeTime.Seconds()
	row.WaitingBytes, row.WaitingCPU, row.IdleCPU = (bytes-idleBytes)/waitingRequests, cpu, idleCPU
	if n := ended.Load(); n > 0 {
		row.miss("%d did not wait", n)
	}
	if cpu-idleCPU > mostWaitingCPU {
		row.miss("%.3f core more", cpu-idleCPU)
	}
	return nil
}

// observe returns the cores that a process uses during d, and its resident bytes afterwards.
func (p *process) observe(ctx context.Context, d time.Duration) (cores, resident float64, err error) {
	begin := time.Now()
	before, _, err := p.resources()
	if err != nil {
		return 0, 0, err
	}
	pause(ctx, d)
	after, resident, err := p.resources()
	return (after - before) / time.Since(begin).Seconds(), resident, err
}

// resources reads CPU seconds and resident bytes from Linux's /proc.
func (p *process) resources() (cpu, resident float64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid))
	if err != nil {
		return 0, 0, fmt.Errorf("this row needs Linux: %w", err)
	}
	// Numbered as in proc(5). The second field is the name, which may contain spaces.
	const first, userTicks, systemTicks, pages, ticksPerSecond = 3, 14, 15, 24, 100
	fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	if len(fields) <= pages-first {
		return 0, 0, fmt.Errorf("%s: cannot read %q", p.name, text)
	}
	field := func(n int) float64 {
		x, _ := strconv.ParseFloat(fields[n-first], 64)
		return x
	}
	return (field(userTicks) + field(systemTicks)) / ticksPerSecond, field(pages) * float64(os.Getpagesize()), nil
}
