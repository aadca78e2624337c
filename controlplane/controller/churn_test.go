package controller

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/events"
	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/controlplane/internal/membership"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// churn is what a controller keeps in memory, under nodes that come and go, without
// NATS and in virtual time.
type churn struct {
	*leader.Leader
	hub      *events.Hub
	page     *page
	inbox    *inbox
	refusals refusals

	now    time.Time
	epoch  uint64
	list   map[string]wire.Member // the durable one
	writes []wire.Member          // since the last tick
	probes []membership.Probe
	terms  map[string]map[string]quota.Answer // of each node, by limit
}

func (*churn) WriteBreaker(string, wire.BreakerEntry)         {}
func (*churn) EndHold(string, time.Time)                      {}
func (*churn) Ahead(uint64)                                   {}
func (*churn) Refused(string)                                 {}
func (*churn) Renew()                                         {}
func (*churn) WritePeriod(string, quota.PeriodRecord, uint64) {}
func (c *churn) Event(name string, data any)                  { c.hub.Publish(name, data) }
func (*churn) WriteClosures(wire.StoredClosures)              {}
func (c *churn) WriteMember(m wire.Member) {
	c.list[m.Node], c.writes = m, append(c.writes, m)
}
func (c *churn) DropMember(node string, _ uint64) { delete(c.list, node) }
func (c *churn) Probe(p membership.Probe)         { c.probes = append(c.probes, p) }
func (c *churn) Answer(node string, a wire.Answer) {
	if terms := c.terms[node]; terms != nil {
		for name, q := range a.Limits {
			terms[name] = q
		}
	}
}

const churned = `
rate_limit: {global: {rate: 1000, burst: 2000, hold: 30s}, per_ip: {rate: 10}, per_provider: {up: {rate: 100, burst: 200, hold: 20s}}}
circuit_breaker: {failure_threshold: 5, success_threshold: 2, timeout: 30s, half_open_requests: 3}
providers: {up: {upstream: "http://127.0.0.1:1"}}
`

// lead begins a leader with what the one before has left.
func (c *churn) lead(t *testing.T) {
	t.Helper()
	doc, _, err := config.Parse([]byte(churned))
	if err != nil {
		t.Fatal(err)
	}
	c.epoch++
	r := leader.Restored{Epoch: c.epoch, Promises: leader.Promises{}, Keep: time.Minute}
	r.Promises.Add(doc)
	for _, m := range c.list {
		r.Members = append(r.Members, m)
	}
	c.Leader = leader.New(c.now, r, c)
	c.Configure(c.now, doc, status.Config{Revision: c.epoch})
}

const churnTick = 200 * time.Millisecond

// pass lets time pass; alive report at each tick.
func (c *churn) pass(d time.Duration, alive []string) {
	for end := c.now.Add(d); c.now.Before(end); {
		c.now = c.now.Add(churnTick)
		for i, id := range alive {
			c.report(id, status.Live, i)
		}
		c.Tick(c.now)
		for _, m := range c.writes {
			c.MemberStored(c.now, m)
		}
		c.writes = nil
		c.Confirmed(c.Moment(c.now), c.now)
		for _, p := range c.probes {
			found := membership.Unclear
			if strings.HasSuffix(p.Node, "1") {
				found = membership.NobodyHome
			}
			c.Probed(c.now, p, found, "")
		}
		c.probes = nil
	}
	doc := c.Status(c.now)
	c.page.recorder.Add(&doc)
}

func (c *churn) report(id, state string, i int) {
	node, incarnation, _ := strings.Cut(id, "/")
	r := wire.Report{Head: wire.Now(), Node: node, Incarnation: incarnation, Nonce: c.now.UnixNano(), Epoch: c.epoch, State: state,
		Revision: c.epoch, Stats: &wire.Stats{Address: "127.0.0.1:1", Providers: []wire.ProviderStats{{Name: "up", Requests: 1}}},
		Breakers:     []wire.Evidence{{Provider: "up", Failures: 1, Attempted: true}},
		HeavyHitters: []quota.HeavyHitter{{Hash: uint64(c.now.UnixNano()) + uint64(i), Taken: 1}},
		Limits:       map[string]quota.Report{}}
	if c.terms[id] == nil {
		c.terms[id] = map[string]quota.Answer{}
	}
	for _, name := range []string{config.GlobalLimit, config.ProviderLimit("up")} {
		q := c.terms[id][name]
		r.Limits[name] = quota.Report{Term: q.Term, Seq: uint64(r.Nonce), Nonce: r.Nonce, Received: q.Granted, Demand: quota.Token, Last: state == status.Gone}
	}
	c.inbox.put(node, nil)
	for node := range c.inbox.take(context.Background()) {
		c.refusals.tell("permission "+node, c.now)
	}
	c.Report(c.now, node, r)
	if state == status.Gone {
		delete(c.terms, id)
	}
}

// Nothing that a controller keeps grows with the nodes that there were: ten thousand
// that came and went, in every way there is, under several leaders.
func TestChurn(t *testing.T) {
	const batch = 100
	nodes := 10_000
	if raceEnabled {
		nodes = 1000 // one goroutine, nothing to detect
	}
	c := &churn{hub: events.New(0), page: newPage(events.New(0)), inbox: newInbox(), now: time.Now(), list: map[string]wire.Member{}, terms: map[string]map[string]quota.Answer{}}
	c.lead(t)
	for first := 0; first < nodes; first += batch {
		var alive []string
		for i := first; i < first+batch; i++ {
			alive = append(alive, fmt.Sprintf("n%d/1", i))
		}
		c.pass(time.Second, alive)
		for i, id := range alive {
			node, _, _ := strings.Cut(id, "/")
			switch i % 5 {
			case 0:
				c.report(id, status.Gone, i)
			case 2: // started again while it is silent, and gone then
				c.now = c.now.Add(time.Millisecond)
				c.terms[id] = nil
				c.report(node+"/2", status.Live, i)
				c.report(node+"/2", status.Gone, i)
			}
		}
		for id := range c.terms {
			delete(c.terms, id)
		}
		c.pass(time.Second, nil)
		if first%2000 == 1000 {
			c.lead(t)
		}
		if first%2000 != 0 {
			continue
		}
		for path, n := range containers(c) {
			if n > membership.MaxNodes && !strings.Contains(path, "addresses") {
				t.Fatalf("%s has %d entries after %d nodes", path, n, first+batch)
			}
		}
	}
	c.pass(3*time.Minute, nil) // the last have been gone for so long that they are forgotten
	most := containers(c)
	for path, n := range most {
		if n > 300 { // the events that the hub keeps, and some
			t.Errorf("%s has %d entries in the end", path, n)
		}
	}
	if len(most) < 20 || len(c.list) != 0 {
		t.Errorf("%d containers were looked at; %d nodes are in the durable list", len(most), len(c.list))
	}
}

// containers are the maps and slices that can be reached from a value through our own
// types, by their path, with the number of entries of the largest at each.
func containers(of any) map[string]int {
	all := map[string]int{}
	seen := map[uintptr]bool{}
	var walk func(path string, v reflect.Value)
	walk = func(path string, v reflect.Value) {
		switch v.Kind() {
		case reflect.Pointer:
			if !v.IsNil() && !seen[v.Pointer()] {
				seen[v.Pointer()] = true
				walk(path, v.Elem())
			}
		case reflect.Interface:
			if !v.IsNil() {
				walk(path, v.Elem())
			}
		case reflect.Struct:
			if !strings.HasPrefix(v.Type().PkgPath(), "apiproxy.internal") || v.Type() == reflect.TypeFor[config.Document]() {
				return
			}
			for i := range v.NumField() {
				walk(path+"."+v.Type().Field(i).Name, v.Field(i))
			}
		case reflect.Map:
			all[path] = max(all[path], v.Len())
			for entries := v.MapRange(); entries.Next(); {
				walk(path+"[]", entries.Value())
			}
		case reflect.Slice:
			all[path] = max(all[path], v.Len())
			if v.Type().Elem().Kind() == reflect.Uint8 {
				delete(all, path) // text
				return
			}
			for i := range v.Len() {
				walk(path+"[]", v.Index(i))
			}
		}
	}
	walk("", reflect.ValueOf(of))
	return all
}
