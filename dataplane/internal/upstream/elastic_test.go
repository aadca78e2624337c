package upstream

import (
	"testing"
	"time"
)

func TestElasticPoolFollowsConcurrency(t *testing.T) {
	inBubble(t, func(t *testing.T, p *Pool, dialled *memoryUpstream) {
		p.SetKeepalive(Keepalive{Idle: 4, Timeout: time.Hour, Elastic: true})
		for i, step := range []struct{ concurrent, opened, kept int }{
			{50, 50, 50}, {50, 0, 50}, // a repeated burst opens nothing
			{20, 0, 50}, {20, 0, 20}, // what is not needed for two minutes is closed
			{1, 0, 20}, {1, 0, 4},
			{maxElastic + 1, maxElastic + 1 - 4, maxElastic},
		} {
			before, conns := len(dialled.asked), make([]*Conn, step.concurrent)
			for n := range conns {
				conns[n] = get(t, p)
			}
			for _, c := range conns {
				c.Release(true)
			}
			time.Sleep(50 * time.Second) // virtual
			p.Sweep(time.Now())
			if opened := len(dialled.asked) - before; opened != step.opened || len(p.idle) != step.kept {
				t.Errorf("step %d: %d opened, %d kept, want %+v", i, opened, len(p.idle), step)
			}
		}
	})
}
