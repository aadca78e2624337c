package ledger_test

import (
	"cmp"
	"testing"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/ledger"
)

// These tests run a ledger with real leases in virtual time. Messages arrive at once unless a test
// loses or delays them. A model provider fails any test in which the nodes exceed the limit.

const (
	ms     = int64(quota.Second / 1000)
	second = int64(quota.Second)
	tick   = int64(quota.Tick)
	token  = int64(quota.Token)
	hold   = 10 * second
)

var (
	// large is divided into ordinary shares on any number of nodes that a test uses.
	large = bucket(1000, 2000)
	// thin is pooled on two nodes or more. Each of two nodes has three tokens in stock.
	thin = bucket(2, 8)
)

func bucket(perSecond uint64, burst int64) quota.Params {
	return quota.Params{Num: perSecond, Den: 1, Burst: burst, Hold: hold}
}

// window is a sliding window of one second.
func window(slots int64) quota.Params {
	p := costing(bucket(uint64(slots), slots), 1)
	p.Window, p.Slots = second, slots
	return p
}

// costing makes p a plan's limit, whose requests usually cost that many tokens.
func costing(p quota.Params, usual int64) quota.Params {
	p.Usual = usual * token
	return p
}

func onDisconnect(p quota.Params, mode quota.OnDisconnect) quota.Params {
	p.OnDisconnect = mode
	return p
}

// estimating makes requests reserve estimates, so the limit is thin on any number of nodes.
func estimating(p quota.Params) quota.Params {
	p.Estimated = true
	return p
}

func withHold(p quota.Params, length int64) quota.Params {
	p.Hold = length
	return p
}

// cluster is one limit with its leader, its nodes and its provider.
type cluster struct {
	t      *testing.T
	now    int64
	epoch  uint64
	params quota.Params
	ledger *ledger.Ledger
	// running has ledger, and the ledgers of the limit's former names.
	running []*ledger.Ledger
	nodes   []*node
	// provider is nil from an edit until the new limit is in force.
	provider *provider
}

func newCluster(t *testing.T, p quota.Params) *cluster {
	cl := &cluster{t: t, now: second, epoch: 1, params: p, provider: &provider{limit: p, tokens: p.Capacity()}}
	cl.ledger = ledger.New(cl.now, p, ledger.Takeover{Epoch: cl.epoch, New: true})
	cl.running = []*ledger.Ledger{cl.ledger}
	return cl
}

// settled is a cluster whose nodes have been idle for long enough to have their shares.
func settled(t *testing.T, p quota.Params, ids ...string) *cluster {
	cl := newCluster(t, p)
	for _, id := range ids {
		cl.join(id)
	}
	cl.run(4 * second)
	return cl
}

func oneNode(t *testing.T, p quota.Params) (cl *cluster, a *node) {
	cl = settled(t, p, "a")
	return cl, cl.nodes[0]
}

func twoNodes(t *testing.T, p quota.Params) (cl *cluster, a, b *node) {
	cl = settled(t, p, "a", "b")
	return cl, cl.nodes[0], cl.nodes[1]
}

func threeNodes(t *testing.T, p quota.Params) (cl *cluster, a, b, c *node) {
	cl = settled(t, p, "a", "b", "c")
	return cl, cl.nodes[0], cl.nodes[1], cl.nodes[2]
}

// join adds a node, which has not reported yet.
func (cl *cluster) join(id string) *node {
	n := &node{cl: cl, ledger: cl.ledger, ID: id, Incarnation: 1}
	n.start()
	cl.nodes = append(cl.nodes, n)
	return n
}

// run lets time pass. In each tick the leader renews its lock, and each node serves its load and reports.
func (cl *cluster) run(duration int64) {
	for end := cl.now + duration; cl.now < end; {
		cl.now = min(cl.now+tick, end)
		for _, l := range cl.running {
			l.Confirm(cl.now)
		}
		for _, n := range cl.nodes {
			n.serveLoad()
			n.report()
		}
		cl.tick()
	}
}

// tick renews the leader's lock and runs its periodic work.
func (cl *cluster) tick() {
	for _, l := range cl.running {
		l.Confirm(cl.now)
		l.Tick(cl.now)
	}
	if cl.provider == nil && cl.isEditInForce() {
		cl.provider = &provider{limit: cl.params, tokens: cl.params.Capacity(), at: cl.now}
	}
}

// isEditInForce is false while nodes hold more than the new limit, or parts of the old shape.
func (cl *cluster) isEditInForce() bool {
	return !cl.ledger.Lowering() && cl.status().Window == cl.params.Window
}

// deliver sends the leader's news, and the reports that responses have asked for at once.
func (cl *cluster) deliver() {
	const mostRounds = 8
	for range mostRounds {
		cl.sendNews()
		for _, n := range cl.nodes {
			if n.mustReport {
				n.exchange(n.urgentReport())
			}
		}
	}
}

// sendNews passes on the responses that other nodes' reports have caused.
func (cl *cluster) sendNews() {
	for _, l := range cl.running {
		l.News(cl.now, func(id string, a quota.Answer) {
			for _, n := range cl.nodes {
				if n.ID == id && n.ledger == l {
					n.receive(a)
				}
			}
		})
	}
}

func (cl *cluster) edit(p quota.Params) {
	cl.params, cl.provider = p, nil
	cl.ledger.Configure(cl.now, p)
	cl.ledger.Confirm(cl.now)
}

// takeOver replaces the leader by one that finds all nodes in the store.
func (cl *cluster) takeOver(found ledger.Takeover) {
	cl.epoch++
	found.Epoch, found.Hold = cl.epoch, cmp.Or(found.Hold, hold)
	for _, n := range cl.nodes {
		found.Members = append(found.Members, n.Member)
	}
	cl.ledger = ledger.New(cl.now, cl.params, found)
	cl.running = []*ledger.Ledger{cl.ledger}
	for _, n := range cl.nodes {
		n.ledger = cl.ledger
	}
}

func (cl *cluster) status() ledger.Status { return cl.ledger.Status(cl.now) }

// poolTokens is the number of whole tokens or free slots in the pool.
func (cl *cluster) poolTokens() int64 { return cl.status().Level / token }

// provider counts requests as an upstream with the cluster's limit does.
type provider struct {
	limit quota.Params
	// Of a bucket:
	tokens, rest, at int64
	// Of a sliding window:
	taken quota.Uses
}

func (p *provider) accepts(now, cost int64) bool {
	if p.limit.Window > 0 {
		p.taken.Expire(now)
		p.taken.Add(now+p.limit.Window, cost)
		return p.taken.Total() <= p.limit.Capacity()
	}
	const rounding = 10
	var earned int64
	earned, p.rest = quota.Earned(p.limit.Rate(), now-p.at, p.rest)
	p.tokens, p.at = min(p.tokens+earned, p.limit.Capacity())-cost, now
	return p.tokens >= -rounding
}

func equal[T comparable](t *testing.T, subject string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %+v, want %+v", subject, got, want)
	}
}

func between[T cmp.Ordered](t *testing.T, subject string, got, least, most T) {
	t.Helper()
	if got < least || got > most {
		t.Errorf("%s: got %v, want %v to %v", subject, got, least, most)
	}
}
