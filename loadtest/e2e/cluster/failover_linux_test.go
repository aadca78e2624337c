package cluster

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// replica is one of three controller processes with embedded NATS.
type replica struct {
	*rig.Process
	*clustertest.Admin
	dataDir string
}

func (r *replica) gauge(name string) float64 { return r.Metric(r.BaseURL(), "api_proxy_control_"+name) }

func (r *replica) health() string { return r.Get(r.BaseURL() + "/health").Body }

// freeze returns when the process has stopped.
func (r *replica) freeze() {
	_ = r.Signal(syscall.SIGSTOP)
	if _, err := syscall.Wait4(r.PID(), nil, syscall.WUNTRACED, nil); err != nil {
		r.T.Fatal(err)
	}
}

// startReplicas runs three controller processes and two nodes.
func startReplicas(t *testing.T, yaml string, dataDir func() string) (*e2e.Cluster, []*replica) {
	t.Helper()
	controllers := rig.NewForTest(t, rig.Options{Token: clustertest.Token}, 3, 0)
	nodes := e2e.Start(t, 2, yaml, func(o *cluster.Options) {
		o.Node = func(_ int, o *node.Options) {
			o.DrainDelay, o.Source, o.NATSURL = 0, nil, controllers.NATSURL()
		}
	})
	rig.Must(t, controllers.SetSeed(fakeprovider.Redirect(e2e.Document(t, yaml), nodes.Provider.Addr()).JSON()))
	var all []*replica
	for _, s := range controllers.Controllers {
		s.Dir = dataDir()
		rig.Must(t, s.Launch())
		all = append(all, &replica{s.Process, &clustertest.Admin{Client: e2e.NewClient(t), BaseURL: s.URL}, s.Dir})
	}
	for _, r := range all {
		r.Obeyed()
	}
	return nodes, all
}

// splitLeader waits until one of the replicas leads.
func splitLeader(all []*replica) (leader *replica, followers []*replica) {
	i := -1
	all[0].Eventually("a controller leads", func() bool {
		i = slices.IndexFunc(all, func(r *replica) bool { return r.gauge("leader") == 1 })
		return i >= 0
	})
	return all[i], slices.Delete(slices.Clone(all), i, i+1)
}

// mountVolume is a data directory that fillVolume can fill.
func mountVolume(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=16m"); err != nil {
		e2e.Unavailable(t, "cannot mount a small disk: "+err.Error())
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return dir
}

func fillVolume(t *testing.T, dir string) (free func()) {
	t.Helper()
	ballast := filepath.Join(dir, "ballast")
	if os.WriteFile(ballast, make([]byte, 17<<20), 0o600) == nil {
		t.Fatal("the disk is not full")
	}
	return func() { _ = os.Remove(ballast) }
}

// A leader whose disk is full hands over, and counts for the majority again once it has space.
func TestLeaderWithFullDisk(t *testing.T) {
	e2e.Slow(t)
	t.Parallel()
	nodes, all := startReplicas(t, clustertest.Plan("alchemy", "{limit: 200, per: month}", []int{1}), func() string { return mountVolume(t) })
	full, others := splitLeader(all)
	free := fillVolume(t, full.dataDir)
	began := time.Now()
	next, rest := splitLeader(others)
	t.Logf("another controller leads after %v", time.Since(began))

	served, urls := 0, nodes.URLs("/alchemy/bytes/1")
	spend := func() bool {
		for _, url := range urls {
			if next.Send("POST", url, "").Status == 200 {
				served++
			}
		}
		return served >= 199 // a leader that cannot store its totals loses the 0.2 % that it wrote ahead
	}
	e2e.Eventually(t, "the quota is served", spend, func() string { return fmt.Sprint(served) })
	spend()
	if served > 200 {
		t.Errorf("%d of 200 were served", served)
	}
	full.Obeyed() // it still forwards
	if !strings.Contains(full.health(), "disk") || full.gauge("store_writable") != 0 || full.gauge("leader") != 0 {
		t.Errorf("/health %s, store_writable %v, leader %v", full.health(), full.gauge("store_writable"), full.gauge("leader"))
	}
	agree := func() bool {
		var doc status.Document
		clustertest.Decode(t, next.API("GET", "/status", "").Body, &doc)
		return !slices.ContainsFunc(doc.Stores, func(s status.Store) bool { return s.State != status.StoreAgrees })
	}
	next.Eventually("the status shows the failed store", func() bool { return !agree() })
	next.Eventually("the status lists the follower's disk", func() bool {
		return strings.Contains(next.API("GET", "/status", "").Body, `"disk_failing"`)
	})

	free()
	full.Eventually("it has recovered", func() bool {
		return strings.Contains(full.health(), `"ok"`) && full.gauge("store_writable") == 1 && agree()
	})
	rest[0].Kill()
	full.Obeyed()
}

// The only controller has nobody to hand over to: it reports the full disk and stays ready.
func TestOnlyControllerWithFullDisk(t *testing.T) {
	t.Parallel()
	dir := mountVolume(t)
	c := supervise(t, func(o *controller.Options) { o.DataDir = dir })
	free := fillVolume(t, dir)
	const writable = "api_proxy_control_store_writable"
	if health := c.API("GET", "/health", "").Body; !strings.Contains(health, "disk") || c.Metric(c.BaseURL(), writable) != 0 {
		t.Errorf("/health %s, store_writable %v", health, c.Metric(c.BaseURL(), writable))
	}
	c.API("GET", "/ready", "")
	free()
	c.Eventually("it has recovered", func() bool { return c.Metric(c.BaseURL(), writable) == 1 })
}

// Each controller is frozen in turn, so one of them holds the shared cache at that time.
func TestSharedCacheFailsOver(t *testing.T) {
	e2e.Slow(t)
	t.Parallel()
	nodes, all := startReplicas(t, clustertest.HighLimits+"proxy: {cache_ttl: 10m, shared_cache_wait: 200ms}", t.TempDir)
	n := 0
	shared := func() bool {
		n++
		path := fmt.Sprint("/coingecko/test?n=", n)
		nodes.Client.Get(nodes.URL(0) + path)
		before := nodes.Provider.Stats(fakeprovider.CoinGecko).Arrivals
		return nodes.Client.Get(nodes.URL(1)+path).Status == 200 && nodes.Provider.Stats(fakeprovider.CoinGecko).Arrivals == before
	}
	for _, r := range all {
		nodes.Client.Eventually("the nodes share", shared)
		r.freeze()
		began := time.Now()
		nodes.Client.Eventually("the nodes share without one controller", shared)
		t.Logf("sharing after %v", time.Since(began))
		_ = r.Signal(syscall.SIGCONT)
		r.Obeyed()
	}
}

// A follower gives up on a frozen leader, and does not leave a change in its socket.
func TestFollowerOfFrozenLeader(t *testing.T) {
	e2e.Slow(t)
	t.Parallel()
	_, all := startReplicas(t, clustertest.HighLimits, t.TempDir)
	leader, followers := splitLeader(all)
	f := followers[0]
	leader.freeze()
	began := time.Now()
	calls := [][3]string{{"GET", "/status", ""}, {"PUT", "/api/v1/limits/global", `{"rate":4321}`}}
	e2e.Together(len(calls), func(i int) {
		a, err := f.Try(calls[i][0], f.BaseURL()+calls[i][1], calls[i][2], "Authorization", "Bearer "+clustertest.Token)
		t.Logf("%s: %d after %v", calls[i][0], a.Status, time.Since(began))
		if err != nil || a.Status != 503 {
			t.Errorf("%s: %d %s %v", calls[i][0], a.Status, a.Body, err)
		}
	})
	_ = leader.Signal(syscall.SIGCONT)
	f.Obeyed()
}

// Without tokens, a caller on a follower's machine may write, and the audit has its address.
func TestCallerBehindFollower(t *testing.T) {
	t.Parallel()
	s := startNATS(t)
	open := func(o *controller.Options) { o.NATSURL, o.AdminToken = s.forController, "" }
	supervise(t, open).ready()
	f := supervise(t, open)
	f.Transport.DialContext = (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 9)}}).DialContext
	f.ready()
	f.Change("PUT", "/api/v1/limits/global", `{"rate":4321}`)
	f.Eventually("the audit names the caller", func() bool {
		return strings.Contains(f.API("GET", "/api/v1/audit", "").Body, `"127.0.0.9"`)
	})
}
