package cluster

import (
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"
)

// A node that is stopped for longer than its lease uses nothing of it when it goes on:
// the requests that waited for it meanwhile find a bucket that has ended. The other
// nodes have used all that there was in between.
func TestStoppedNode(t *testing.T) {
	t.Parallel()
	const rate, burst = 20, 400
	f, c := startFleet(t, 3, `
rate_limit:
  per_ip: {rate: 1000000}
  per_provider: {zerion: {rate: 20, burst: 400, on_disconnect: closed}}
`)
	full := func() bool {
		return c.Status(f.ControlURL).Providers["zerion"].Limit.Available >= burst-burst/20
	}
	c.Eventually("the limit is full", full)
	richest, most := 0, int64(0)
	for i := range f.Nodes {
		if s := shareOf(c, fmt.Sprint("node-", i+1), "zerion"); s.Burst > most {
			richest, most = i, s.Burst
		}
	}
	if most < burst/8 {
		t.Fatalf("no node holds more than %d of %d tokens", most, burst)
	}
	if err := f.Nodes[richest].Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	c.Eventually("its share is given away, and earned again", func() bool {
		return shareOf(c, fmt.Sprint("node-", richest+1), "zerion") == (share{}) && full()
	})

	begin := time.Now()
	var waiting sync.WaitGroup
	var late map[int]int
	waiting.Go(func() { late = c.CountStatuses(200, f.NodeURLs[richest]+"/zerion/test") })
	others := map[int]int{}
	// Refusals alone do not show an empty limit: on a busy machine, grants can come too late.
	drained := func() bool {
		return others[429] >= 30 && c.Status(f.ControlURL).Providers["zerion"].Limit.Available < burst/10
	}
	// Single requests would not outrun the refill on a busy machine.
	for i := 0; !drained(); i++ {
		if i%3 == richest {
			continue
		}
		for status, count := range c.CountStatuses(20, f.NodeURLs[i%3]+"/zerion/test") {
			others[status] += count
		}
	}
	if err := f.Nodes[richest].Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	waiting.Wait()
	took := time.Since(begin)
	if n, allowed := late[200]+others[200], burst+rate*took.Seconds()+1; float64(n) > allowed {
		t.Errorf("%d admitted in %v, %.0f are allowed: %v at the node that was stopped, %v at the others", n, took, allowed, late, others)
	}
	if others[200] < burst*3/4 {
		t.Errorf("the others admitted %d of %d: the test is of no use", others[200], burst)
	}
	t.Logf("in %v: %v at the node that was stopped, %v at the others", took, late, others)
}
