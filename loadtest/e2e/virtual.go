package e2e

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/host/hosttest"
)

// LinkDelay is how long bytes travel in virtual time unless a test changes it. Without any delay,
// a loop of requests or of writes to the store would stop the clock.
const LinkDelay = 250 * time.Microsecond

// bubble is the network of one test in virtual time.
type bubble struct {
	network *hosttest.Network
	client  *hosttest.Host
}

var (
	// oneBubble keeps bubbles apart, because libraries share timers through global pools.
	oneBubble sync.Mutex
	// bubbles maps the name of a test to its bubble.
	bubbles sync.Map
)

// Virtual runs a test in virtual time, from noon UTC on 10 December 2026. Start, StartNode,
// NewClient and NewServer then use a network in memory. The test must not call t.Run or
// t.Parallel, and its package must start no node or controller in real time.
func Virtual(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	VirtualAt(t, time.Date(2026, time.December, 10, 12, 0, 0, 0, time.UTC), test)
}

// RunVirtual runs a subtest in virtual time.
func RunVirtual(t *testing.T, name string, test func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Virtual(t, test) })
}

// VirtualAt is Virtual from another moment after the start of the year 2000.
func VirtualAt(t *testing.T, start time.Time, test func(t *testing.T)) {
	t.Helper()
	oneBubble.Lock()
	defer oneBubble.Unlock()
	// A second processor mostly spins between the steps of virtual time.
	if os.Getenv("GOMAXPROCS") == "" {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	}
	// This starts fasthttp's date goroutine, which never ends, outside the bubble.
	_ = new(fasthttp.ResponseHeader).Header()
	// Two collections empty the pools that hold timers of the previous bubble.
	runtime.GC()
	runtime.GC()
	dog := startWatchdog(t.Name())
	defer dog.stop()
	defer bubbles.Delete(t.Name())
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(start))
		dog.follow(t)
		// Time ends with the test, so sleeping goroutines of libraries must finish before it.
		t.Cleanup(func() { time.Sleep(2 * time.Minute) })
		network := hosttest.New(LinkDelay)
		bubbles.Store(t.Name(), &bubble{network: network, client: network.NewHost("localhost")})
		test(t)
	})
}

// bubbleOf returns nil for a test in real time.
func bubbleOf(t testing.TB) *bubble {
	found, _ := bubbles.Load(t.Name())
	b, _ := found.(*bubble)
	return b
}

// NewHost adds a machine to the network of a test in virtual time.
func NewHost(t testing.TB, name string) *hosttest.Host {
	t.Helper()
	b := bubbleOf(t)
	if b == nil {
		t.Fatal("hosts, links and crashes need virtual time; wrap the test in e2e.Virtual")
	}
	return b.network.NewHost(name)
}

// NewClientAt returns a client on another machine of a test in virtual time.
func NewClientAt(t testing.TB, ip string) *Client {
	c := NewClient(t)
	c.Host = bubbleOf(t).network.NewHostAt(netip.MustParseAddr(ip))
	c.Transport.DialContext = c.Host.DialContext
	return c
}

// Server is a test's own HTTP server. Reach it with a [Client], not with its Client method.
type Server struct {
	*httptest.Server
	Host *hosttest.Host // It is nil in real time.
}

// NewServer serves HTTP until the end of the test, in virtual time on a host of its own.
func NewServer(t testing.TB, handler http.Handler) *Server {
	t.Helper()
	s := new(Server)
	if bubbleOf(t) == nil {
		s.Server = httptest.NewServer(handler)
	} else {
		s.Host = NewHost(t, "server")
		listener, err := s.Host.Listen(t.Context(), net.ListenConfig{}, ":0")
		rig.Must(t, err)
		s.Server = &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler, ReadHeaderTimeout: time.Hour}}
		s.Start()
	}
	t.Cleanup(s.Close)
	return s
}

// avoidMidnight leaves a test in virtual time at the moment that it chose.
func avoidMidnight(t testing.TB) {
	t.Helper()
	if bubbleOf(t) == nil {
		rig.AvoidMidnight(t)
	}
}

// dataDir is t.TempDir. In virtual time it prefers memory, because flushes would dominate the run.
func dataDir(t testing.TB) string {
	const memory = "/dev/shm"
	const leastFree = 1 << 30
	var space syscall.Statfs_t
	if bubbleOf(t) == nil || syscall.Statfs(memory, &space) != nil || space.Bavail*uint64(space.Bsize) < leastFree {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp(memory, "apiproxy-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}
