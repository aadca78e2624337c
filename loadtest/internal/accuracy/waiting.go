package accuracy

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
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
	if q := to.send(whole, 0); q.Status != http.StatusOK {
		row.miss("the request for the whole window got status %d", q.Status)
		return nil
	}
	idleCPU, idleBytes, err := observe(ctx, to.process, observeTime/2)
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
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", to.process.Addr)
		if err != nil {
			return fmt.Errorf("connection %d (see ulimit -n): %w", n+1, err)
		}
		conns = append(conns, conn)
		target := strings.ReplaceAll(what.target, "{n}", strconv.Itoa(n))
		if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", target, to.process.Addr); err != nil {
			return err
		}
		readers.Go(func() {
			_, _ = conn.Read(make([]byte, 1))
			ended.Add(1)
		})
	}
	pause(ctx, 2*sec) // the node reads them
	cpu, bytes, err := observe(ctx, to.process, observeTime)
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
func observe(ctx context.Context, s *rig.Server, d time.Duration) (cores, resident float64, err error) {
	begin := time.Now()
	before, err := rig.ReadResources(s.PID())
	if err != nil {
		return 0, 0, err
	}
	pause(ctx, d)
	after, err := rig.ReadResources(s.PID())
	return float64(after.CPU-before.CPU) / float64(time.Since(begin)), float64(after.Resident), err
}
