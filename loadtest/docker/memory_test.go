//go:build docker

package docker

import (
	"flag"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/internal/rig"
)

var (
	allLimits = flag.Bool("all-limits", false, "TestMemory runs all crowds, in 128 MiB, 256 MiB, 1 GiB and without a limit")
	memoryBin = flag.String("memory-bin", "", "folder with another dataplane for TestMemory")
)

// memoryCrowd is a number of requests that are open at once. The provider stalls them if the path says so,
// and otherwise their callers do not read. # stands for the number of the request.
type memoryCrowd struct {
	name, path, body string
	count            int
	fitsMiB          int // From this limit on, none may be refused.
}

func callBatch(calls, padding int, salt string) string {
	all := make([]string, calls)
	for i := range all {
		all[i] = fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":"eth_call","params":[{"data":"0x%[1]d%s%s"},{"blockHash":"0x%064d"}]}`, i, salt, strings.Repeat("a", padding), 1)
	}
	return "[" + strings.Join(all, ",") + "]"
}

func TestMemory(t *testing.T) {
	bin, archive := *memoryBin, filepath.Join(t.TempDir(), "image.tar")
	if bin == "" {
		bin = t.TempDir()
		mustRun(t, "env", "CGO_ENABLED=0", "go", "build", "-trimpath", "-o", bin, rig.NodePackage)
	}
	mustRun(t, "tar", "-cf", archive, "-C", bin, "dataplane")
	image := mustRun(t, "docker", "import", archive)
	t.Cleanup(func() { mustRun(t, "docker", "rmi", image) })
	quick := []string{"256/large wallets", "256/few batches", "256/many batches", "256/large calls"}
	for _, mib := range []int{256, 128, 1024, 0} {
		for _, c := range []memoryCrowd{
			{"burst", "/wallets/#?stall", "", 200, 128},
			{"hanging", "/wallets/#?stall", "", 2000, 1024},
			{"stall ends", "/wallets/#?stall&gzip&size=280000", "", 1200, 1024},
			{"large wallets", "/wallets/#?size=7000000", "", 12, 256},
			{"many wallets", "/wallets/#?size=7000000", "", 45, 1024},
			{"few batches", "/rpc?size=20000", callBatch(100, 0, ""), 25, 256},
			{"many batches", "/rpc?size=20000", callBatch(100, 0, ""), 100, 1024},
			{"large calls", "/rpc?stall", callBatch(1, 60000, "#"), 1000, 1024},
		} {
			if *allLimits || slices.Contains(quick, fmt.Sprint(mib, "/", c.name)) {
				t.Run(fmt.Sprint(mib, "/", c.name), func(t *testing.T) { startMemoryLab(t, image, mib, false).meetTwice(c, mib) })
			}
		}
	}
	t.Run("256/sockets", func(t *testing.T) { startMemoryLab(t, image, 256, false).serveBesideSockets(1536) })
	if *allLimits {
		t.Run("256/plain sockets", func(t *testing.T) { startMemoryLab(t, image, 256, true).serveBesideSockets(2400) })
		t.Run("256/plain waves", func(t *testing.T) {
			startMemoryLab(t, image, 256, true).meetTwice(memoryCrowd{path: "/wallets/#?stall", count: 2000}, 256)
		})
	}
}

// meetTwice sends the second wave when the heap has been used before.
func (l *memoryLab) meetTwice(c memoryCrowd, mib int) {
	for i := range 1200 { // These fill the cache.
		l.send(fmt.Sprintf("/prices/%d?size=60000", i), "", false)
	}
	for wave := range 2 {
		l.await(func() bool { return l.send(strings.ReplaceAll(c.path, "#", ""), c.body, false) == http.StatusOK }) // Refusals end.
		statuses, others := l.meet(c, wave*c.count)
		l.t.Logf("statuses %v, another provider and /ready %v, peak %d MiB", statuses, others, l.peakMiB())
		accepted := statuses[http.StatusOK]
		if mib > 0 && mib < c.fitsMiB {
			accepted += statuses[http.StatusServiceUnavailable]
		}
		if accepted != c.count || others[1] != http.StatusOK || (others[0] != http.StatusOK && mib != 128) {
			l.t.Errorf("wave %d has failed", wave)
		}
		time.Sleep(2 * time.Second) //nolint:forbidigo // The waves are separate events.
	}
}

func (l *memoryLab) meet(c memoryCrowd, first int) (statuses map[int]int, others [2]int) {
	var open sync.WaitGroup
	var mu sync.Mutex
	statuses = map[int]int{}
	l.settled.Store(0)
	l.gate.Lock()
	defer open.Wait()
	defer l.gate.Unlock()
	for i := range c.count {
		l.await(func() bool { return int(l.settled.Load()) > i-100 }) // More handshakes at once could time out.
		open.Go(func() {
			number := strings.NewReplacer("#", strconv.Itoa(first+i))
			status := l.send(number.Replace(c.path), number.Replace(c.body), !strings.Contains(c.path, "stall"))
			l.settled.Add(1)
			mu.Lock()
			defer mu.Unlock()
			statuses[status]++
		})
	}
	l.await(func() bool { return int(l.settled.Load()) >= c.count })
	return statuses, [2]int{l.send(fmt.Sprint("/prices/new", first), "", false), l.send("/ready", "", false)}
}

// Sockets hold most of the budget for good.
func (l *memoryLab) serveBesideSockets(count int) {
	dialer := websocket.Dialer{TLSClientConfig: l.tls}
	for i := range count {
		c, response, err := dialer.Dial(strings.Replace(l.url, "http", "ws", 1)+"/rpc", nil)
		if err != nil {
			l.t.Errorf("socket %d: %v", i, err)
			break
		}
		_ = response.Body.Close()
		l.t.Cleanup(func() { _ = c.Close() })
	}
	statuses, _ := l.meet(memoryCrowd{path: "/wallets/#?stall", count: 30}, 0)
	before := l.paid.Load()
	for range 3 {
		statuses[l.send("/prices/list?size=500000", "", false)]++
	}
	l.t.Logf("peak %d MiB", l.peakMiB())
	if paid := l.paid.Load() - before; statuses[http.StatusOK] != 33 || paid != 1 {
		l.t.Errorf("statuses %v, and the list was bought %d times", statuses, paid)
	}
}
