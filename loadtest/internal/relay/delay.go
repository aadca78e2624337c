package relay

import (
	"bytes"
	"net"
	"sync"
	"time"
)

// maxInTransit is how many writes a delayed connection holds before the next one blocks.
const maxInTransit = 1024

// Delay makes bytes take that long in each direction, on connections that are opened later.
func (r *Relay) Delay(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.delay = d
}

// delayedConn adds latency to writes without lowering the throughput. Only one goroutine may use it.
type delayedConn struct {
	net.Conn
	delay      time.Duration
	inTransit  chan delayedWrite
	delivering sync.WaitGroup
}

type delayedWrite struct {
	due  time.Time
	data []byte
}

func delayWrites(to net.Conn, delay time.Duration) net.Conn {
	if delay == 0 {
		return to
	}
	c := &delayedConn{Conn: to, delay: delay, inTransit: make(chan delayedWrite, maxInTransit)}
	c.delivering.Go(func() {
		for w := range c.inTransit {
			time.Sleep(time.Until(w.due))
			_, _ = to.Write(w.data) // The reader of the other direction notices a broken connection.
		}
	})
	return c
}

func (c *delayedConn) Write(p []byte) (int, error) {
	c.inTransit <- delayedWrite{time.Now().Add(c.delay), bytes.Clone(p)}
	return len(p), nil
}

// Close delivers what is in transit first.
func (c *delayedConn) Close() error {
	close(c.inTransit)
	c.delivering.Wait()
	return c.Conn.Close()
}
