package efficiency

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
)

const (
	crowdSize     = 8000
	crowdPatience = 60 * time.Second
	// socketBuffer keeps the kernel from taking whole bodies off the node.
	socketBuffer = 16 << 10
	// One in listEvery misses is a whole list. The others stall after downloadStart, which fills the
	// node's buffers. Whole bodies for all would exhaust the kernel's memory for sockets.
	listEvery     = 64
	downloadStart = 80 << 10
	// Half of an upload is sent before the crowd is complete.
	uploadHalf = 96 << 10

	crowdConfig = `rate_limit: {global: %[1]s, per_ip: %[1]s, per_provider: {api: %[1]s}}
providers:
  api: {upstream: "%[2]s", auth: {type: none}, cache_mode: default, cache_key: {normalize: true}, cache_max_body_size: 8MiB}
`
)

// crowd is a kind of request that all connections have open at once.
type crowd struct {
	name string
	head string // # stands for the number of the connection
}

var crowds = []crowd{
	{"large hits", "GET /api/list HTTP/1.1\r\nAccept-Encoding: gzip"},
	{"slow readers without gzip", "GET /api/list HTTP/1.1"},
	{"large misses", "GET /api/list?page=# HTTP/1.1"},
	{"uploads", "POST /api/files HTTP/1.1\r\nContent-Length: " + strconv.Itoa(2*uploadHalf)},
}

// crowdResult counts the requests with status 200 and those that the node has turned away.
type crowdResult struct {
	served, refused atomic.Int64
	peak            int64 // resident bytes
}

// memory holds 8,000 requests open at a node with little memory, and at one with the shipped limit.
func (e *Efficiency) memory(ctx context.Context) error {
	release, err := e.releaseBin(lastRelease, "memory: refused requests")
	if err != nil {
		return err
	}
	list := coinList()
	for _, c := range crowds {
		for _, size := range []struct{ limit, goLimit int64 }{{256, 230}, {1024, 900}} {
			name := fmt.Sprintf("memory: %s in %d MiB", c.name, size.limit)
			ours, err := e.meetCrowd(ctx, e.Bin, c, list, size.limit, size.goLimit)
			if err != nil {
				return err
			}
			served, refused := ours.served.Load(), ours.refused.Load()
			e.row(name+": peak in MiB", float64(ours.peak>>20), float64(size.limit-1), "%d served, %d refused", served, refused)
			e.row(name+": neither served nor refused", float64(crowdSize-served-refused), 0, "")
			if size.limit < 1024 || refused == 0 || release == "" {
				continue
			}
			old, err := e.meetCrowd(ctx, release, c, list, size.limit, size.goLimit)
			if err != nil {
				return err
			}
			if old.peak >= size.limit<<20 {
				e.row(name+": refused", float64(refused), crowdSize-1, "%s exceeds the limit", lastRelease)
				continue
			}
			e.row(name+": refused", float64(refused), float64(crowdSize-old.served.Load()), "%s serves %d in %d MiB", lastRelease, old.served.Load(), old.peak>>20)
		}
	}
	return nil
}

// coinList has 2.6 MB, and about a third of that in gzip.
func coinList() []byte {
	list, random := []byte("["), rand.New(rand.NewPCG(1, 2)) //nolint:gosec // The same list in every run.
	for len(list) < 2_600_000 {
		list = fmt.Appendf(list, `{"id":"%016x","symbol":"%08x","name":"Coin %d"},`, random.Uint64(), random.Uint32(), random.Uint32())
	}
	return append(list, "{}]"...)
}

func startListProvider(list []byte) *httptest.Server {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err != nil || r.Method == http.MethodPost {
			return
		}
		w.Header().Set("Cache-Control", "max-age=600")
		w.Header().Set("Content-Length", strconv.Itoa(len(list)))
		if page, _ := strconv.Atoi(r.URL.Query().Get("page")); page%listEvery != 0 {
			w.Header().Set("Content-Type", "application/octet-stream")
			_, _ = w.Write(list[:downloadStart])
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(list) // Most callers leave early.
	}))
	s.Config.ConnState = func(c net.Conn, state http.ConnState) {
		if tcp, ok := c.(*net.TCPConn); ok && state == http.StateNew {
			_ = tcp.SetWriteBuffer(4 * socketBuffer) // A larger one only takes more of the machine's memory.
		}
	}
	s.Start()
	return s
}

// meetCrowd starts a node, and kills it like a container if it exceeds the limit. Limits are in MiB.
func (e *Efficiency) meetCrowd(ctx context.Context, bin string, c crowd, list []byte, limit, goLimit int64) (*crowdResult, error) {
	provider := startListProvider(list)
	defer provider.Close()
	dir, err := os.MkdirTemp(e.Dir, "efficiency-")
	if err != nil {
		return nil, err
	}
	cluster, err := rig.New(rig.Options{
		Dir: dir, Bin: bin, Seed: fmt.Appendf(nil, crowdConfig, "{rate: 1000000, burst: 1000000}", provider.URL),
		NodeEnv: []string{fmt.Sprintf("GOMEMLIMIT=%dMiB", goLimit)},
	}, 0, 1)
	if err != nil {
		return nil, err
	}
	defer discard(cluster)
	if err := cluster.Start(); err != nil {
		return nil, err
	}
	node := cluster.Nodes[0]
	first := rig.NewConnections(node.Addr, 1)
	defer first.Close()
	if r := first.Send(http.MethodGet, "/api/list", ""); r.Status != http.StatusOK {
		return nil, errors.Join(r.Err, fmt.Errorf("the first request for the list got %d", r.Status))
	}
	result := new(crowdResult)
	running, stop := context.WithTimeout(ctx, crowdPatience)
	go func() {
		defer stop()
		c.gather(running, node.Addr, result)
	}()
	for done := false; !done; rig.Sleep(running, 50*time.Millisecond) {
		done = running.Err() != nil
		used, _ := rig.ReadResources(node.PID()) // The requests show whether it has ended.
		result.peak = max(result.peak, used.Peak)
		if result.peak >= limit<<20 {
			break
		}
	}
	stop()
	node.Kill()
	return result, ctx.Err()
}

// gather opens all requests, and then completes the uploads. Of a download it reads only the head.
func (c crowd) gather(ctx context.Context, addr string, result *crowdResult) {
	isUpload, half := strings.HasPrefix(c.head, "POST"), bytes.Repeat([]byte("x"), uploadHalf)
	open := make([]net.Conn, crowdSize)
	forCrowd(ctx, func(i int) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err != nil {
			return
		}
		open[i] = conn
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		if tcp, ok := conn.(*net.TCPConn); ok {
			_ = errors.Join(tcp.SetReadBuffer(socketBuffer), tcp.SetLinger(0)) // Both only spare the machine.
		}
		// The response shows a failed write.
		_, _ = io.WriteString(conn, strings.ReplaceAll(c.head, "#", strconv.Itoa(i))+"\r\nHost: node\r\n\r\n")
		if isUpload {
			_, _ = conn.Write(half)
		} else {
			result.count(conn)
		}
	})
	rig.Sleep(ctx, 500*time.Millisecond) // The node fills its buffers.
	forCrowd(ctx, func(i int) {
		if isUpload && open[i] != nil {
			_, _ = open[i].Write(half)
			result.count(open[i])
		}
	})
}

func forCrowd(ctx context.Context, f func(i int)) {
	const atOnce = 64
	var all sync.WaitGroup
	for first := range atOnce {
		all.Go(func() {
			for i := first; i < crowdSize && ctx.Err() == nil; i += atOnce {
				f(i)
			}
		})
	}
	all.Wait()
}

func (r *crowdResult) count(conn net.Conn) {
	switch line, _ := bufio.NewReaderSize(conn, 64).ReadString('\n'); {
	case strings.HasPrefix(line, "HTTP/1.1 200"):
		r.served.Add(1)
	case strings.HasPrefix(line, "HTTP/1.1 503"):
		r.refused.Add(1)
	}
}
