package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"apiproxy.internal/controlplane/linearizability"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// startMachines starts three machines with a controller and a server of NATS each. program is
// the file of the controllers; empty = of this source.
func startMachines(t *testing.T, yaml, program string) *rig.Machines {
	t.Helper()
	m, err := rig.StartMachines(t.TempDir(), "../../../deploy", clustertest.Token, e2e.Document(t, yaml), program)
	if errors.Is(err, rig.ErrNoNetwork) {
		e2e.Unavailable(t, err.Error())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for i, p := range m.Controllers {
			if t.Failed() {
				text := p.Output()
				t.Logf("controller %d:\n%s", i+1, text[max(0, len(text)-5000):])
			}
		}
		if err := m.Stop(); err != nil {
			t.Error(err)
		}
	})
	return m
}

// fault is what happens to the machines while clients change the configuration.
type fault struct {
	name string
	do   func(m *rig.Machines, i int) error
	undo func(m *rig.Machines, i int) error
	last time.Duration
}

var faults = []fault{
	{"controller %d is killed", func(m *rig.Machines, i int) error { m.Controllers[i].Kill(); return nil },
		func(m *rig.Machines, i int) error { return m.StartController(i) }, 3 * time.Second},
	{"controller %d is frozen", func(m *rig.Machines, i int) error { return m.Controllers[i].Signal(syscall.SIGSTOP) },
		func(m *rig.Machines, i int) error { return m.Controllers[i].Signal(syscall.SIGCONT) }, 17 * time.Second},
	{"machine %d is cut off from one", func(m *rig.Machines, i int) error { return m.Cut(i, (i+1)%3) }, heal, 8 * time.Second},
	{"machine %d is cut off from both", func(m *rig.Machines, i int) error { return m.Isolate(i) }, heal, 17 * time.Second},
	{"machine %d is frozen", func(m *rig.Machines, i int) error {
		return errors.Join(m.NATS[i].Signal(syscall.SIGSTOP), m.Controllers[i].Signal(syscall.SIGSTOP))
	}, func(m *rig.Machines, i int) error {
		return errors.Join(m.Controllers[i].Signal(syscall.SIGCONT), m.NATS[i].Signal(syscall.SIGCONT))
	}, 17 * time.Second},
	{"machine %d is killed", func(m *rig.Machines, i int) error { m.NATS[i].Kill(); m.Controllers[i].Kill(); return nil },
		func(m *rig.Machines, i int) error { return errors.Join(m.StartNATS(i), m.StartController(i)) }, 8 * time.Second},
}

func heal(m *rig.Machines, _ int) error { return m.Heal() }

// past is every revision that there was, by the author that its change named. The API keeps
// 64, so whoever writes looks in time.
type past struct {
	mu       sync.Mutex
	writers  []writer
	authors  map[string]uint64
	complete uint64 // the revision up to which all are known
	newest   uint64 // that somebody was told of
}

// look reads what is new if that is many, or in any case. It reports whether it did what had
// to be done.
func (p *past) look(anyway bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !anyway && p.newest < p.complete+16 {
		return true
	}
	for _, w := range p.writers {
		a, err := w.Try("GET", w.base+"/api/v1/config/revisions", "")
		var list struct {
			Revisions []struct {
				Revision uint64
				Author   string
			}
		}
		if err != nil || a.Status != 200 || json.Unmarshal([]byte(a.Body), &list) != nil || len(list.Revisions) == 0 {
			continue
		}
		newest, oldest := list.Revisions[0].Revision, list.Revisions[len(list.Revisions)-1].Revision
		if newest < p.newest || oldest > p.complete+1 {
			continue
		}
		for _, r := range list.Revisions {
			p.authors[r.Author] = r.Revision
		}
		p.complete, p.newest = newest, newest
		return true
	}
	return false
}

func (p *past) told(revision uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.newest = max(p.newest, revision)
}

// round is a history from one quiet moment to the next, with a fault in between.
type round struct {
	number  int
	past    *past
	history *linearizability.History
	begin   uint64 // the revision in force before it

	mu           sync.Mutex
	acknowledged map[string]uint64 // revision by author
	doubt        []doubtful
	refused      int
}

// change asks one controller again and again until done.
func (r *round) change(who int, done <-chan struct{}) {
	w, known := r.past.writers[who%len(r.past.writers)], r.begin
	tick := time.NewTicker(20 * time.Millisecond) // a history of thousands of calls takes long to judge
	defer tick.Stop()
	for n := 0; ; n++ {
		select {
		case <-done:
			return
		case <-tick.C:
		}
		in := linearizability.Input{Kind: linearizability.Get}
		if rand.IntN(2) == 0 && r.past.look(false) {
			in.Kind = []linearizability.Kind{linearizability.Put, linearizability.PatchA, linearizability.PatchB}[rand.IntN(3)]
			in.A, in.B = 1+rand.Int64N(1e9), 1+rand.Int64N(1e9)
			if in.Kind == linearizability.Put || rand.IntN(2) == 0 {
				in.Expect = known
			}
		}
		author := fmt.Sprint(r.number, "-", who, "-", n)
		call := r.history.Call(who, in)
		out, err := w.do(in, author)
		r.note(call, in, out, author, err)
		if err == nil && !out.Stale {
			known = out.State.Revision
			r.past.told(known)
		} else if now, err := w.do(linearizability.Input{Kind: linearizability.Get}, ""); err == nil {
			known = now.State.Revision
		}
	}
}

func (r *round) note(call *linearizability.Call, in linearizability.Input, out linearizability.Output, author string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err == nil:
		call.Done(out)
		if in.Kind != linearizability.Get && !out.Stale {
			r.acknowledged[author] = out.State.Revision
		}
	case in.Kind == linearizability.Get || unmade(err):
		r.refused++
	default:
		r.doubt = append(r.doubt, doubtful{call, author})
	}
}

// judge finds out what became of the changes without an answer, and looks for those that were
// acknowledged.
func (r *round) judge(t *testing.T) {
	t.Helper()
	for _, d := range r.doubt {
		if revision := r.past.authors[d.author]; revision != 0 {
			d.Done(linearizability.Output{State: linearizability.State{Revision: revision}})
		}
	}
	for author, revision := range r.acknowledged {
		if r.past.authors[author] != revision {
			t.Errorf("revision %d by %s was acknowledged and is lost", revision, author)
		}
	}
	if err := r.history.Check(time.Minute, filepath.Join(os.TempDir(), "controllers-history.html")); err != nil {
		t.Fatal(err)
	}
}

// Three controllers on a NATS cluster of three are one register: whatever is killed, frozen
// or cut off, no change that was acknowledged is lost, and every answer of the configuration
// has all changes that were acknowledged before the question, whichever controller is asked.
func TestHistoryOfThree(t *testing.T) {
	e2e.Slow(t)
	rounds := 3
	if long() {
		rounds = 30
	}
	m := startMachines(t, "{}", "")
	c := &clustertest.Admin{Client: e2e.NewClient(t)}
	c.Transport.DisableKeepAlives = true
	p := &past{authors: map[string]uint64{}}
	for i := range m.Controllers {
		p.writers = append(p.writers, writer{c, m.ControlURL(i)})
	}
	calls, acknowledged, doubt, refused := 0, 0, 0, 0
	for number := range rounds {
		f, where := faults[number%len(faults)], rand.IntN(3)
		if number/len(faults)%2 == 0 {
			where = leading(c, m)
		}
		now := settled(c, p)
		r := &round{number: number, past: p, history: linearizability.New(now), begin: now.Revision, acknowledged: map[string]uint64{}}
		done, clients := make(chan struct{}), sync.WaitGroup{}
		for who := range 6 {
			clients.Go(func() { r.change(who, done) })
		}
		calledAgain := func() {
			more := r.history.Len() + 50
			c.Eventually("calls are answered", func() bool { return r.history.Len() >= more })
		}
		calledAgain()
		if err := f.do(m, where); err != nil {
			t.Fatal(err)
		}
		<-time.After(f.last) // the fault is the time that it lasts
		if err := f.undo(m, where); err != nil {
			t.Fatal(err)
		}
		calledAgain()
		close(done)
		clients.Wait()
		settled(c, p) // what was under way has been made now, or never will be
		c.Eventually("the list of all changes", func() bool { return p.look(true) })
		r.judge(t)
		t.Logf("round %d, "+f.name+": %d calls, %d changes acknowledged, %d without an answer", number+1, where+1, r.history.Len(), len(r.acknowledged), len(r.doubt))
		calls, acknowledged, doubt, refused = calls+r.history.Len(), acknowledged+len(r.acknowledged), doubt+len(r.doubt), refused+r.refused
	}
	c.Eventually("the status has all controllers, and stores that agree", func() bool {
		a, err := c.Try("GET", m.ControlURL(0)+"/status", "")
		var doc status.Document
		return err == nil && json.Unmarshal([]byte(a.Body), &doc) == nil && len(doc.Controllers) == 3 && len(doc.Stores) == 3 &&
			!slices.ContainsFunc(doc.Stores, func(s status.Store) bool { return s.State != status.StoreAgrees })
	})
	t.Logf("%d rounds: %d calls, %d changes acknowledged and none lost, %d without an answer, %d calls refused", rounds, calls, acknowledged, doubt, refused)
}

// leading is the controller that leads.
func leading(c *clustertest.Admin, m *rig.Machines) (leads int) {
	c.Eventually("a controller says who leads", func() bool {
		for i := range m.Controllers {
			a, err := c.Try("GET", m.ControlURL(i)+"/status", "")
			var doc status.Document
			if err != nil || json.Unmarshal([]byte(a.Body), &doc) != nil || len(doc.Controllers) == 0 {
				continue
			}
			leads = slices.IndexFunc(m.Machines, func(at *rig.Machine) bool { return strings.HasPrefix(doc.Controllers[0].Address, at.Address+":") })
			return leads >= 0
		}
		return false
	})
	return leads
}

// settled is the configuration when a change has gone through each controller.
func settled(c *clustertest.Admin, p *past) (now linearizability.State) {
	for i, w := range p.writers {
		c.Eventually(fmt.Sprintf("controller %d takes changes", i+1), func() bool {
			out, err := w.do(linearizability.Input{Kind: linearizability.PatchA, A: 1 + rand.Int64N(1e9)}, "settled")
			if err == nil {
				p.told(out.State.Revision)
			}
			return err == nil && p.look(false)
		})
	}
	c.Eventually("the configuration is read", func() bool {
		out, err := p.writers[0].do(linearizability.Input{Kind: linearizability.Get}, "")
		now = out.State
		return err == nil
	})
	return now
}
