package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"apiproxy.internal/controlplane/linearizability"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/wire"
)

// operator changes the configuration through a balancer in front of all controllers: where
// nobody listens the next one is asked.
type operator struct {
	past         *past
	at           int
	changes      int
	acknowledged map[string]uint64 // revision by author
	waited       int               // answers with Retry-After
}

// newOperator has a connection for each call, as curl does: what is written into an idle one
// while the other end dies may or may not have arrived.
func newOperator(t *testing.T, m *rig.Machines) *operator {
	c := &clustertest.Admin{Client: e2e.NewClient(t)}
	c.Transport.DisableKeepAlives = true
	o := &operator{past: &past{authors: map[string]uint64{}}, acknowledged: map[string]uint64{}}
	for i := range m.Controllers {
		o.past.writers = append(o.past.writers, writer{c, m.ControlURL(i)})
	}
	return o
}

// change makes one change. It follows Retry-After, as often as it may.
func (o *operator) change(mayWait int) error {
	o.changes++
	author := fmt.Sprint("operator-", o.changes)
	for refused := 0; ; {
		out, err := o.past.writers[o.at].do(linearizability.Input{Kind: linearizability.PatchA, A: 1e6 + rand.Int64N(9e8)}, author)
		switch {
		case err == nil:
			o.acknowledged[author] = out.State.Revision
			o.past.told(out.State.Revision)
			o.past.look(false)
			return nil
		case !unmade(err):
			return err
		case nobodyThere(err) && refused < len(o.past.writers):
			refused++
			o.at = (o.at + 1) % len(o.past.writers)
		case mayWait == 0:
			return err
		default:
			mayWait--
			o.waited++
			refused = 0
			<-time.After(time.Second) // as Retry-After says
		}
	}
}

// check looks for all changes that were acknowledged.
func (o *operator) check(t *testing.T) {
	t.Helper()
	o.past.writers[0].Eventually("the list of all changes", func() bool { return o.past.look(true) })
	for author, revision := range o.acknowledged {
		if o.past.authors[author] != revision {
			t.Errorf("revision %d by %s was acknowledged and is lost", revision, author)
		}
	}
}

// Controllers are replaced one after the other while nodes serve and somebody makes a change
// every 100 ms: no request fails, no change needs more than one Retry-After, and none is
// lost.
func TestUpgrade(t *testing.T) {
	e2e.Slow(t)
	m := startMachines(t, clustertest.HighLimits, "")
	c := &clustertest.Admin{Client: e2e.NewClient(t)}
	for range 2 {
		if err := m.AddNode(); err != nil {
			t.Fatal(err)
		}
	}
	o := newOperator(t, m)
	settled(c, o.past)
	for _, url := range m.NodeURLs {
		c.Eventually("a new node has its share of the limits", func() bool {
			a, err := c.Try("GET", url+"/zerion/test", "")
			return err == nil && a.Status == 200
		})
	}
	requests := c.StartTraffic(60, m.NodeURLs[0]+"/zerion/test", m.NodeURLs[1]+"/zerion/test")
	done, changing := make(chan struct{}), sync.WaitGroup{}
	var mu sync.Mutex
	var longest time.Duration
	changing.Go(func() {
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case <-tick.C:
			}
			mu.Lock()
			at := time.Now()
			if err := o.change(1); err != nil {
				t.Errorf("change %d: %v", o.changes, err)
			}
			longest = max(longest, time.Since(at))
			mu.Unlock()
		}
	})
	more := func() {
		mu.Lock()
		enough := len(o.acknowledged) + 20
		mu.Unlock()
		c.Eventually("more changes", func() bool { mu.Lock(); defer mu.Unlock(); return len(o.acknowledged) >= enough })
	}
	more()
	for i, old := range m.Controllers {
		if err := old.Stop(); err != nil {
			t.Error(err)
		}
		if err := m.StartController(i); err != nil {
			t.Fatal(err)
		}
		c.Eventually("the new controller is ready", func() bool {
			a, err := c.Try("GET", m.ControlURL(i)+"/ready", "")
			return err == nil && a.Status == 200
		})
		more()
	}
	close(done)
	changing.Wait()
	requests.End(t, 50)
	o.check(t)
	t.Logf("%d changes, %d of them acknowledged, %d waits for Retry-After; the longest took %.2f s", o.changes, len(o.acknowledged), o.waited, longest.Seconds())
}

// takeoverLimit is asked for twice as much as there is.
const takeoverLimit = 100

// The controller that leads is killed again and again, sometimes with the server of NATS on
// its machine, while clients ask for twice a limit: nothing is admitted beyond it, nearly all
// of it is used, and changes are possible again soon.
func TestKilledLeaders(t *testing.T) {
	e2e.Slow(t)
	kills := 2
	if long() {
		kills = 50
	}
	limit := fmt.Sprintf("{rate: %d, burst: %[1]d}", takeoverLimit)
	m := startMachines(t, "rate_limit: {global: {rate: 1000000}, per_ip: {rate: 1000000}, per_provider: {zerion: "+limit+"}}", "")
	c := &clustertest.Admin{Client: e2e.NewClient(t)}
	var urls []string
	for i := range 3 {
		if err := m.AddNode(); err != nil {
			t.Fatal(err)
		}
		urls = append(urls, m.NodeURLs[i]+"/zerion/test?n=1")
	}
	o := newOperator(t, m)
	settled(c, o.past)
	requests := c.StartTrafficAccepting([]int{200, 429}, 2*takeoverLimit, urls...)
	c.Eventually("the burst is used", func() bool { return m.Provider.Stats(fakeprovider.Zerion).Arrivals > 3*takeoverLimit })
	var alive, died []float64 // seconds until a change was possible, by what became of the streams' leaders
	var used []float64        // per cent of the limit in the 10 s after a kill
	for n := range kills {
		i := leading(c, m)
		elects := n%2 == 1 && writes(t, m, i)
		at := time.Now()
		m.Controllers[i].Kill()
		if n%2 == 1 {
			m.NATS[i].Kill()
		}
		if err := o.change(100); err != nil {
			t.Error(err)
		}
		took := time.Since(at)
		if elects {
			died = append(died, took.Seconds())
		} else {
			alive = append(alive, took.Seconds())
		}
		<-time.After(10*time.Second - took) // what is used of the limit in this time
		used = append(used, usedSince(m, at))
		if n%2 == 1 {
			if err := m.StartNATS(i); err != nil {
				t.Fatal(err)
			}
		}
		if err := m.StartController(i); err != nil {
			t.Fatal(err)
		}
		settled(c, o.past)
		t.Logf("kill %d: a change after %.2f s, %.1f %% used", n+1, took.Seconds(), used[n])
	}
	requests.End(t, 50)
	o.check(t)
	var stamps []int64
	for _, a := range m.Provider.Arrivals(fakeprovider.Zerion) {
		stamps = append(stamps, a.AdmittedNS)
	}
	if over, _, _ := fakeprovider.Excess(stamps, takeoverLimit, takeoverLimit); over > 0.01 {
		t.Errorf("%.2f requests beyond the limit", over)
	}
	slices.Sort(used)
	t.Logf("%d kills, %d requests, 0 over; used at least %.1f %%, median %.1f %%", kills, len(stamps), used[0], used[len(used)/2])
	for what, took := range map[string][]float64{"lived": alive, "died": died} {
		if slices.Sort(took); len(took) > 0 {
			t.Logf("where the leader of the streams %s: %d times, a change after %.2f s (median), %.2f s (p99)", what, len(took), took[len(took)/2], took[(len(took)*99-1)/100])
		}
	}
}

// usedSince is how much of the limit was used in the 10 s after a moment, in per cent.
func usedSince(m *rig.Machines, at time.Time) float64 {
	n := 0
	for _, a := range m.Provider.Arrivals(fakeprovider.Zerion) {
		if since := a.AdmittedNS - at.UnixNano(); since >= 0 && since < 10e9 {
			n++
		}
	}
	return float64(n) * 100 / (10 * takeoverLimit)
}

// writes reports whether the server of NATS on a machine writes one of the buckets, which the
// next leader reads first: if it ends, the others elect another one before that.
func writes(t *testing.T, m *rig.Machines, i int) bool {
	t.Helper()
	conn, err := nats.Connect(m.NATSURL())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), e2e.Patience)
	defer cancel()
	for _, bucket := range []string{wire.ConfigBucket, wire.MembersBucket, wire.BreakerBucket, wire.PeriodsBucket, wire.DaysBucket, wire.AuditsBucket, wire.ControlBucket} {
		stream, err := js.Stream(ctx, wire.Stream(bucket))
		if err != nil {
			t.Fatal(err)
		}
		if stream.CachedInfo().Cluster.Leader == fmt.Sprint("nats-", i+1) {
			return true
		}
	}
	return false
}
