package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/host/hosttest"
	"apiproxy.internal/shared/status"
)

// watchers are controllers on one NATS, each with a ConfigMap of its own. The first one leads at first.
type watchers struct {
	*clustertest.Admin
	t       *testing.T
	options []controller.Options
	running []*controller.Supervisor
	nats    *hosttest.Host
}

func startWatchers(t *testing.T, count int, watch bool) *watchers {
	w := &watchers{t: t, running: make([]*controller.Supervisor, count)}
	w.Admin = &clustertest.Admin{Client: e2e.NewClient(t), BaseURL: w.url}
	nats := w.startNATS()
	for i := range count {
		machine := e2e.NewHost(t, fmt.Sprint("controller-", i))
		file := filepath.Join(t.TempDir(), "data", "config.yaml")
		o := controller.DefaultOptions()
		o.Host = machine
		o.Listen = machine.IP().String() + ":8090"
		o.NATSURL = nats
		o.AdminToken = clustertest.Token
		o.DataDir, o.LogDir = t.TempDir(), t.TempDir()
		o.Source = controller.FileSource(file)
		o.SourceFiles = []string{file}
		o.WatchConfig = watch
		w.options = append(w.options, o)
		w.write(i, "1s")
		w.start(i)
	}
	return w
}

// startNATS serves an external NATS on the virtual network, where embedded ones cannot form a cluster.
func (w *watchers) startNATS() string {
	nats, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, JetStream: true, StoreDir: w.t.TempDir(), MaxPayload: 3 << 20})
	rig.Must(w.t, err)
	nats.Start()
	w.t.Cleanup(nats.Shutdown)
	machine := e2e.NewHost(w.t, "nats")
	w.nats = machine
	listener, err := machine.Listen(w.t.Context(), net.ListenConfig{}, ":4222")
	rig.Must(w.t, err)
	w.t.Cleanup(func() { _ = listener.Close() })
	carry := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for {
			outer, err := listener.Accept()
			if err != nil {
				return
			}
			inner, err := nats.InProcessConn()
			if err != nil {
				return
			}
			go carry(inner, outer)
			go carry(outer, inner)
		}
	}()
	return "nats://" + machine.IP().String() + ":4222"
}

func (w *watchers) url() string {
	for i, c := range w.running {
		if c != nil {
			return "http://" + w.options[i].Listen
		}
	}
	return ""
}

// write swaps a link, as the kubelet does.
func (w *watchers) write(i int, ttl string) {
	dir, link := w.t.TempDir(), filepath.Dir(w.options[i].SourceFiles[0])
	rig.Must(w.t, os.WriteFile(filepath.Join(dir, "config.yaml"), []byte("providers: {}\nproxy: {cache_ttl: "+ttl+"}"), 0o600))
	rig.Must(w.t, os.Symlink(dir, link+".new"))
	rig.Must(w.t, os.Rename(link+".new", link))
}

func (w *watchers) start(i int) {
	c, err := controller.NewSupervisor(w.options[i])
	rig.Must(w.t, err)
	rig.Must(w.t, c.Start(w.t.Context()))
	w.t.Cleanup(func() { _ = c.Stop(context.Background()) })
	w.running[i] = c
}

func (w *watchers) stop(i int) {
	rig.Must(w.t, w.running[i].Stop(w.t.Context()))
	w.running[i] = nil
	<-time.After(time.Second)
}

// expect waits first, because it also proves that nothing else gets published.
func (w *watchers) expect(after time.Duration, revision uint64, ttl, problem string) {
	w.t.Helper()
	<-time.After(after)
	var doc status.Document
	rig.Must(w.t, json.Unmarshal([]byte(w.API("GET", "/status", "").Body), &doc))
	got := doc.Config
	inForce := strings.Contains(w.API("GET", "/api/v1/config", "").Body, `"cache_ttl":"`+ttl+`"`)
	if got.Revision != revision || !inForce || !strings.Contains(got.FileProblem, problem) || (problem == "" && got.FileProblem != "") {
		w.t.Fatalf("%+v, want revision %d with %s (%t) and the problem %q", got, revision, ttl, inForce, problem)
	}
}

const noticed = 5 * time.Second

func TestEditReachesThreeControllers(t *testing.T) {
	restart := func(w *watchers, i int) {
		w.stop(i)
		w.write(i, "2s")
		w.start(i)
	}
	for name, deliver := range map[string]func(w *watchers, i int){
		"in place":        func(w *watchers, i int) { w.write(i, "2s") },
		"rolling restart": restart,
		"new disks": func(w *watchers, i int) {
			w.options[i].DataDir = filepath.Join(w.options[i].DataDir, "new")
			restart(w, i)
		},
	} {
		for _, order := range [][]int{{0, 1, 2}, {2, 1, 0}} {
			e2e.RunVirtual(t, fmt.Sprint(name, order), func(t *testing.T) {
				w := startWatchers(t, 3, true)
				deliver(w, order[0])
				for _, i := range order[1:] {
					<-time.After(30 * time.Second)
					deliver(w, i)
				}
				w.expect(4*noticed, 2, "2s", "")
			})
		}
	}
}

func TestOlderFileIsNoEdit(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		w := startWatchers(t, 3, true)
		w.write(0, "2s")
		w.expect(noticed, 2, "2s", "")
		w.stop(0)
		w.expect(time.Minute, 2, "2s", "older")
		w.start(0)
		w.expect(noticed, 2, "2s", "different files")
		w.write(0, "1s") // The revert changes only a follower's file.
		w.expect(2*noticed, 3, "1s", "")
	})
}

func TestRevertThenTakeover(t *testing.T) {
	for _, watch := range []bool{true, false} {
		e2e.RunVirtual(t, fmt.Sprint("watch=", watch), func(t *testing.T) {
			w := startWatchers(t, 2, watch)
			w.write(0, "2s")
			w.write(1, "2s")
			rig.Must(w.t, w.running[0].Reload())
			w.expect(noticed, 2, "2s", "")
			w.write(1, "1s")
			w.stop(0)
			if !watch {
				w.expect(noticed, 2, "2s", "apiproxy reload")
				rig.Must(w.t, w.running[1].Reload())
			}
			w.expect(noticed, 3, "1s", "")
		})
	}
}

func TestWatchingStartsWithAReload(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		w := startWatchers(t, 1, false)
		w.write(0, "2s")
		w.expect(noticed, 1, "1s", "apiproxy reload")
		w.write(0, "1s")
		w.expect(noticed, 1, "1s", "")
		w.write(0, "2s")
		w.options[0].WatchConfig = true
		for range 2 {
			w.stop(0)
			w.start(0)
			w.expect(noticed, 1, "1s", "The edit changes proxy.cache_ttl")
		}
		w.API("POST", "/api/v1/config/reload", "")
		w.expect(0, 2, "2s", "")

		for i := range 5 { // A file that keeps changing is not stable.
			w.write(0, fmt.Sprint(10+i, "s"))
			w.expect(time.Second, 2, "2s", "")
		}
		w.write(0, "soon")
		w.expect(3*noticed, 2, "2s", "proxy.cache_ttl")
		audit := w.API("GET", "/api/v1/audit", "").Body
		if strings.Count(audit, `"refused"`) != 1 {
			t.Errorf("the audit: %s", audit)
		}
		w.stop(0)
		w.start(0)
		w.expect(0, 2, "2s", "proxy.cache_ttl")
		w.stop(0)
		w.write(0, "3s")
		w.start(0)
		w.expect(time.Second, 3, "3s", "")
	})
}
