package redistier

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"apiproxy.internal/shared/testkit/waittest"
)

// shortKeepalive keeps these tests short. With a minute, they would not end in time.
const shortKeepalive = 500 * time.Millisecond

// relay leads to a server. After silence, its open connections drop all bytes, and new ones work.
func relay(t *testing.T, to string) (address string, silence func()) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var silences atomic.Int64
	var tasks sync.WaitGroup
	pass := func(from, to net.Conn, opened int64) {
		defer func() { _ = to.Close() }()
		buffer := make([]byte, 4096)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			if silences.Load() != opened {
				_, _ = io.Copy(io.Discard, from)
				return
			}
			_, _ = to.Write(buffer[:n])
		}
	}
	tasks.Go(func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", to)
			if err != nil {
				_ = near.Close()
				continue
			}
			opened := silences.Load()
			tasks.Go(func() { pass(near, far, opened) })
			tasks.Go(func() { pass(far, near, opened) })
		}
	})
	t.Cleanup(func() { _ = listener.Close(); tasks.Wait() })
	return listener.Addr().String(), func() { silences.Add(1) }
}

func TestSilentConnectionsAreReplaced(t *testing.T) {
	t.Parallel()
	r := withUser(t)
	o := options(r)
	address, silence := relay(t, r.address())
	o.Host, o.Keepalive = address, shortKeepalive
	p := newPair(t, o)
	p.works(t, "before")
	silence()
	p.works(t, "after")
}

func TestSentinelReplacesAFrozenPrimary(t *testing.T) {
	t.Parallel()
	a := withUser(t)
	b := withUser(t, "--replicaof", "127.0.0.1", fmt.Sprint(a.port))
	waittest.Until(t, "the replica follows", func() bool { return strings.Contains(b.do("INFO replication"), "master_link_status:up") })
	sentinel := startRedis(t, "--sentinel")
	sentinel.do("SENTINEL MONITOR cache 127.0.0.1", a.port, 1)
	sentinel.do("SENTINEL SET cache down-after-milliseconds 2000 failover-timeout 2000")
	waittest.Until(t, "the sentinel knows the replica", func() bool { return strings.Contains(sentinel.do("SENTINEL REPLICAS cache"), "master-link-status:ok") })
	o := options(sentinel)
	o.Sentinel.Master, o.Keepalive = "cache", shortKeepalive
	p := newPair(t, o)
	p.works(t, "before")
	if err := a.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	p.works(t, "after")
}

func TestPingOutlastsAShortPause(t *testing.T) {
	c := Options{Timeout: time.Second, Keepalive: 5 * time.Second}.library(t.Context())
	if noticed := 2*c.Dialer.KeepAlive + c.ConnWriteTimeout; c.ConnWriteTimeout < 3*time.Second || noticed > 8*time.Second {
		t.Errorf("a ping may take %v, and a silence is noticed after %v", c.ConnWriteTimeout, noticed)
	}
}

// The library needs up to two of its intervals to notice a silence.
func TestSilenceIsCheckedWithinTheKeepalive(t *testing.T) {
	for _, keepalive := range []time.Duration{time.Millisecond, 5 * time.Second, time.Minute} {
		c := Options{Keepalive: keepalive}.library(t.Context())
		if 2*c.Dialer.KeepAlive != keepalive || 2*c.Sentinel.Dialer.KeepAlive != keepalive {
			t.Errorf("%v: the intervals are %v and %v", keepalive, c.Dialer.KeepAlive, c.Sentinel.Dialer.KeepAlive)
		}
	}
}
