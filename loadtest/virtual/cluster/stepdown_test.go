package cluster

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/host/hosttest"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit/waittest"
)

const slowLink = 300 * time.Millisecond // in each direction

// slowFleet has three controllers, of which the first leads, and more nodes than the plan has standby shares.
type slowFleet struct {
	*watchers
	controllers, nodes []*hosttest.Host
}

func startSlowFleet(t *testing.T) *slowFleet {
	var mu sync.Mutex
	var arrivals []time.Time
	upstream := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if n := len(arrivals); n >= 3 && time.Since(arrivals[n-3]) < time.Second {
			t.Error("the provider got four requests within a second")
		}
		arrivals = append(arrivals, time.Now())
	}))
	f := &slowFleet{watchers: startWatchers(t, 3, false)}
	f.API("PUT", "/api/v1/config", fmt.Sprintf("providers: {api: {preset: zerion-developer, upstream: %q, auth: {type: none}}}", upstream.URL),
		"Content-Type", "application/yaml", "If-Match", "*")
	for i := range f.options {
		f.controllers = append(f.controllers, f.options[i].Host.(*hosttest.Host))
	}
	for i := range 5 {
		o := node.DefaultOptions()
		o.NodeID = fmt.Sprint("node-", i)
		machine := e2e.NewHost(t, o.NodeID)
		o.Host, o.Listen, o.NATSURL = machine, machine.IP().String()+":8080", f.options[0].NATSURL
		o.DataDir, o.LogDir = t.TempDir(), t.TempDir()
		n, err := node.New(o)
		rig.Must(t, err)
		rig.Must(t, n.Start())
		t.Cleanup(func() { _ = n.Stop(context.Background()) })
		f.nodes = append(f.nodes, machine)
	}
	t.Cleanup(func() { f.delay(e2e.LinkDelay, slices.Concat(f.controllers, f.nodes)...) })
	time.Sleep(20 * time.Second) // virtual: the followers report that they are prompt
	return f
}

// delay applies to the links between the machines and the control plane.
func (f *slowFleet) delay(oneWay time.Duration, machines ...*hosttest.Host) {
	for _, machine := range machines {
		machine.Link(f.nats).Delay(oneWay)
		for _, other := range f.controllers {
			machine.Link(other).Delay(oneWay)
			other.Link(machine).Delay(oneWay)
		}
	}
}

// refusals sends half of the plan's rate to the nodes in turn.
func (f *slowFleet) refusals(length time.Duration) int64 {
	const every = 666 * time.Millisecond
	var refused atomic.Int64
	e2e.Together(int(length/every), func(i int) {
		time.Sleep(time.Duration(i) * every) // virtual
		if f.Send("POST", fmt.Sprintf("http://%s:8080/api/item", f.nodes[i%len(f.nodes)].IP()), "").Status != http.StatusOK {
			refused.Add(1)
		}
	})
	return refused.Load()
}

// leader returns the index of the leading controller, and its status.
func (f *slowFleet) leader() (index int, doc status.Document) {
	clustertest.Decode(f.t, f.API("GET", "/status", "").Body, &doc)
	return slices.IndexFunc(f.controllers, func(h *hosttest.Host) bool { return h.IP().String()+":8090" == doc.Controllers[0].Address }), doc
}

func TestSlowLeaderHandsOverOnce(t *testing.T) {
	e2e.Slow(t)
	e2e.Virtual(t, func(t *testing.T) {
		f := startSlowFleet(t)
		f.delay(slowLink, f.controllers[0])
		if before, after := f.refusals(55*time.Second), f.refusals(25*time.Second); before == 0 || after > 0 {
			t.Errorf("%d requests were refused at first, and %d later", before, after)
		}
		successor, doc := f.leader()
		if successor == 0 {
			t.Fatalf("the slow controller leads: %+v", doc.Controllers)
		}
		waittest.Until(t, "the status names the slow controller", func() bool {
			_, doc := f.leader()
			return slices.Equal(problemOfKind(doc, "one_controller_slow").Subjects, []string{f.options[0].Listen})
		})

		// It was the work of leading that made the controller slow.
		f.delay(e2e.LinkDelay, f.controllers[0])
		f.delay(slowLink, f.controllers[successor])
		f.refusals(time.Minute)
		if now, doc := f.leader(); now != successor {
			t.Errorf("the lead goes round: %+v", doc.Controllers)
		}
	})
}

// Some of this leader's responses are prompt, because it runs for 0.5 s in every 2 s.
func TestStallingLeaderHandsOver(t *testing.T) {
	e2e.Slow(t)
	e2e.Virtual(t, func(t *testing.T) {
		f := startSlowFleet(t)
		for at := time.Duration(0); at < 80*time.Second; at += 100 * time.Millisecond {
			// Host.Stall would fail the leader's probes at once, instead of delaying them.
			untilItRuns := max(1500*time.Millisecond-at%(2*time.Second), e2e.LinkDelay)
			time.AfterFunc(at, func() { f.delay(untilItRuns, f.controllers[0]) })
		}
		f.refusals(55 * time.Second)
		refused := f.refusals(25 * time.Second)
		time.Sleep(5 * time.Second) // virtual: the last stall ends
		if successor, doc := f.leader(); successor == 0 || refused > 0 {
			t.Errorf("%d requests were refused after a minute, with %+v", refused, doc.Controllers)
		}
	})
}

func TestLeaderStaysWhereAHandoverWouldNotHelp(t *testing.T) {
	e2e.Slow(t)
	for name, fault := range map[string]func(*slowFleet){
		"all controllers are slow": func(f *slowFleet) { f.delay(slowLink, f.controllers...) },
		"all nodes are distant":    func(f *slowFleet) { f.delay(slowLink, f.nodes...) },
		"the followers and one node are distant": func(f *slowFleet) {
			f.delay(slowLink, f.controllers[0], f.nodes[0])
			f.controllers[0].Link(f.nats).Delay(e2e.LinkDelay)
		},
		"a follower is slow too": func(f *slowFleet) { f.delay(slowLink, f.controllers[:2]...) },
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			f := startSlowFleet(t)
			_, before := f.leader()
			fault(f)
			f.refusals(time.Minute)
			if _, after := f.leader(); !after.Controllers[0].Since.Equal(before.Controllers[0].Since) {
				t.Errorf("the leader has changed: %+v", after.Controllers)
			}
		})
	}
}
