// Package ledger is the leader's side of one limit of the cluster: it knows which part
// of the limit each node can be holding at most, has a pool of what nobody holds, and
// divides by demand. Pure: times and messages are arguments and nothing is sent from
// here. Not safe for simultaneous use.
//
// The account of a node is what was granted to it minus what it said it returned: an
// upper bound of what it holds, whatever was lost on the way. What keeps the sum of all
// accounts and the pool at the limit, exactly, is that every change of one is a change
// of the other. See package quota and docs/internals/limit-model.md.
package ledger

import (
	"cmp"
	"slices"

	"apiproxy.internal/shared/quota"
)

// Lead is how long a leader goes on without a confirmation that it still leads.
// It is longer than the four to nine seconds that NATS takes to elect a new
// Raft leader.
const Lead = 15 * quota.Second

// Takeover is what a new leader finds.
type Takeover struct {
	// Epoch is higher than that of every leader before, 1..2^32-1.
	Epoch uint64
	// Age is how long ago this leader began, in nanoseconds: earlier leaders have
	// promised nothing since then, but for the Lead that they may have taken.
	Age int64
	// Members are all nodes that may hold a part of the limit by the promise of an
	// earlier leader: the durable list, without those that are written down as dead. A
	// node is on it before it may Join.
	Members []Member
	// Bounds are what is stored of them, by id. One without may hold anything for Hold.
	Bounds map[string]Inherited
	// Idle is for how long nobody can have used the limit: the pool begins with what it
	// has earned in that time.
	Idle int64
	// Level is the micro-tokens that the previous leader has left. See CloseUnused.
	Level int64
	// Hold is the longest Params.Reclaim that an earlier leader may have used, and
	// Highest the highest rate and burst; the present ones count anyway.
	Hold    int64
	Highest quota.Holding
	// Missing is for how long after the leader's beginning the list may lack some,
	// because it was lost or is an old one: whoever Joins until then may hold a part as
	// well, and nothing is free. 0 = it is complete.
	Missing int64
	// New says that no earlier leader ever had the limit: nobody uses any of it, and the
	// pool begins full.
	New bool
}

// IsLater reports whether a leader's epoch comes after ours. One that is far ahead
// is nonsense.
func IsLater(epoch, ours uint64) bool {
	return epoch > ours && epoch-ours < 1<<20 && epoch < 1<<32-1
}

// Member is a node and which start of it. Incarnations of a node only grow: of
// two, the lower one is over.
type Member struct {
	ID          string
	Incarnation uint64
}

// Ledger has the accounts of one limit.
type Ledger struct {
	configured quota.Params
	params     quota.Params // in force; see switching
	rate       int64        // of the limit
	capacity   int64

	began     int64  // New's now
	lead      int64  // when the leader began
	initial   int64  // tokens that the pool gets as soon as all of it is free; see Takeover.New and Idle
	term      uint64 // the newest given out
	confirmed int64  // the newest moment at which this leader surely led
	opened    int64  // when the newest term was given out
	raised    int64  // when the limit became higher, or began: a later leader may give that away, too
	later     uint64 // the epoch of a leader after this one that was seen; 0 = none

	members map[string]*member
	order   []*member     // the same
	held    quota.Holding // sum of members' held
	unknown quota.Holding // reserved for members that have not been heard yet
	top     quota.Holding // the highest limit since New, which unknown is a part of
	higher  quota.Holding // by how much an earlier leader's limit may have been above top
	unheard int           // how many those are
	missing int64         // until then there may be more that nobody has listed; 0 = there are none
	lost    lostShare     // what was reserved for those that were never heard
	longest int64         // what an earlier leader may have promised
	usual   int64         // the highest usual cost of a request that nodes were told
	live    int           // members with an account
	silent  int64         // the capacity of those without an account
	sums

	level int64 // tokens in the pool
	rest  int64 // of the last Earned
	at    int64 // the pool has earned up to here

	cooling   quota.Uses // the pool's taken slots
	turns     []*member  // see serveTurns
	news      []*member
	recalling bool
	restockAt int64 // until then nodes keep no stock
	recallEnd int64 // until then recalled stock may be on its way
	thinUntil int64 // after an expensive request or a burst, the limit is thin until then
	burstEnd  int64 // until then a queue is taken for a burst, not for overload

	divideAt  int64 // when divideSmall is due
	decayedAt int64 // when it last reduced the members' usage

	formers   []*Ledger // see Succeed
	successor *Ledger

	inHand    int64 // sum of members' level
	underway  int64 // and of their underway
	estimates int64 // and of their estimates
	queued    waitingLoad
	demand    int64 // sum of members' demand
	need      int64 // sum of members' need
	expected  int64 // sum of members' expected

	use         recentUse
	isInherited bool // from an earlier leader

	refused  uint64 // see Refused
	outdated bool   // see BoundOutdated
	closed   bool   // see CloseUnused
}

// member is the account of one node.
type member struct {
	id          string
	incarnation uint64
	term        uint64 // of the account; 0 = the next report begins a new one
	opened      int64  // when term was given out
	came        int64  // when its incarnation first had an account; 0 = not yet
	live        bool   // it has confirmed term
	unheard     bool   // after a takeover: what it holds is part of Ledger.unknown
	aged        bool   // held is what remains without an answer
	drop        bool   // it claimed too much: tell it to return everything
	dead        int64  // proof of death came then; 0 = none
	endless     bool   // it may go on without end when it hears nobody
	lost        lostShare
	moved       bool // see Moved
	standby
	requests

	inherited Inherited // what it can hold while it is unheard
	allowed   Bound     // see Allow
	wanted    int64     // the rate that it would get without that
	adopted   quota.Sum // granted, when the account began

	held     quota.Holding // at most
	granted  quota.Sum
	returned quota.Sum
	refunded uint64

	report   uint64 // Seq of the newest
	answer   uint64 // Seq of the newest
	said     int64  // when this leader sent its newest answer
	promised int64  // until when the node may use its share by our answers
	answered int64  // said, or when an earlier leader may have answered last
	until    int64  // promised, or what an earlier leader may have promised

	demand, need      int64
	expected          int64 // what a newcomer's demand lacks to the average
	admitted, refused uint64
	counted           uint64 // of its refusals, all that are in Ledger.refused or older
	level             int64
	over              bool // it was told a cap
	scarce            bool // it was told that others starve
}

// New begins at time now, which may be long after the leader began: a limit that is put
// back, or an earlier name that is used again, is taken over from earlier leaders like
// those that were there from the beginning.
func New(now int64, p quota.Params, t Takeover) *Ledger {
	lead := now - t.Age
	l := &Ledger{
		began: now, lead: lead, configured: p, params: p, rate: p.Rate(), capacity: p.Capacity(), usual: p.One(), longest: t.Hold,
		term: t.Epoch << 32, confirmed: lead, at: now, decayedAt: now,
		members: make(map[string]*member), sums: sums{firstLoanEnd: quota.Forever},
	}
	l.unknown = quota.Holding{Rate: l.rate, Capacity: l.capacity}
	l.top = l.unknown
	l.higher = quota.Holding{Rate: max(t.Highest.Rate-l.rate, 0), Capacity: max(t.Highest.Capacity-l.capacity, 0)}
	for _, member := range t.Members {
		if l.members[member.ID] == nil {
			l.inherit(l.add(member), t.Bounds)
		}
	}
	if l.initial, _ = quota.Earned(l.rate, t.Idle, 0); t.New {
		l.initial = quota.MaxCapacity
	}
	l.initial = max(l.initial, t.Level)
	l.isInherited = !t.New
	if t.Level > 0 {
		l.use = recentUse{previous: max(l.capacity-l.initial, 0), since: now}
	}
	if t.Missing > 0 {
		l.missing = later(lead, t.Missing)
	}
	l.raised = now
	l.release()
	return l
}

func later(t, d int64) int64 {
	if d > quota.Forever-max(t, 0) {
		return quota.Forever
	}
	return t + d
}

func (l *Ledger) add(x Member) *member {
	m := &member{id: x.ID, incarnation: x.Incarnation, allowed: Unbounded(quota.Forever)}
	l.members[m.id] = m
	// By id, so that every leader gives the few standby shares of a small limit to the same nodes.
	i, _ := slices.BinarySearchFunc(l.order, m.id, func(x *member, id string) int { return cmp.Compare(x.id, id) })
	l.order = slices.Insert(l.order, i, m)
	return m
}

// Join lets a node take part, in an incarnation that was written into the
// durable list of members before. Whatever the one before held, it uses no more,
// but that is free only when the new one has said what it goes on with.
func (l *Ledger) Join(x Member) {
	m := l.members[x.ID]
	switch {
	case m == nil:
		if m = l.add(x); l.missing != 0 {
			l.inherit(m, nil)
		}
	case x.Incarnation > m.incarnation:
		l.closeAccount(m)
		m.incarnation, m.came, m.report, m.dead = x.Incarnation, 0, 0, 0
	}
}

// Confirm says that this leader surely led at the time at: the renewal of its
// leadership that was begun then has succeeded. Only what was due by that time is taken
// away from silent nodes; for their accounts may be with another leader. Renew at once
// when Opening says so: a node waits for it.
func (l *Ledger) Confirm(at int64) { l.confirmed = max(l.confirmed, at) }

// Opening reports whether a node was told a new term, or there is more to give, and this
// leader was not confirmed since.
func (l *Ledger) Opening() bool { return max(l.opened, l.raised) > l.confirmed }

// Leads reports whether answers may be given at now.
func (l *Ledger) Leads(now int64) bool {
	return l.later == 0 && !l.closed && now < later(l.confirmed, Lead)
}

// Configure changes the limit. Counters are kept, nothing is refilled: a higher rate or
// burst is free as soon as the lead is confirmed, a lower one takes effect as nodes return their part, within a
// report and an answer, or when their lease ends.
func (l *Ledger) Configure(now int64, p quota.Params) {
	l.accrue(now)
	if l.configured = p; l.params.Window == 0 {
		p.Window = 0
	}
	if p.Window != l.params.Window {
		return // see switching
	}
	if p.Window > 0 { // slots that the window never had are unused
		l.level += max(p.Capacity()-l.top.Capacity-l.higher.Capacity, 0)
	}
	l.setParams(now, p)
	l.dropOverflow()
}

func (l *Ledger) setParams(now int64, p quota.Params) {
	if p.Rate() > l.rate || p.Capacity() > l.capacity {
		l.raised = now
	}
	for _, m := range l.order { // what was promised stays promised
		if m.unheard && !m.inherited.known() {
			m.endless = m.endless || p.OnDisconnect == quota.Open
			m.until = max(m.until, later(m.answered, quota.Stretch(p.Reclaim())))
		}
	}
	l.params, l.rate, l.capacity = p, p.Rate(), p.Capacity()
	l.usual = max(l.usual, p.One())
	l.divideAt = 0
	reserve(l.rate, &l.top.Rate, &l.higher.Rate, &l.unknown.Rate)
	reserve(l.capacity, &l.top.Capacity, &l.higher.Capacity, &l.unknown.Capacity)
}

// Dead says that a node's incarnation is proven dead, or was deleted by an
// operator, and that this was written into the durable list, for good: only a
// later incarnation clears it. The share, which may be that of an incarnation before, is
// free as soon as this leader is confirmed.
func (l *Ledger) Dead(now int64, x Member) {
	if m := l.members[x.ID]; m != nil && x.Incarnation >= m.incarnation && m.dead == 0 {
		m.dead = max(now, 1)
		l.Tick(now)
	}
}

// Free reports whether a node holds nothing, as far as anybody can know; one without
// an account does not.
func (l *Ledger) Free(id string) bool {
	m := l.members[id]
	return m == nil || !m.live && !m.unheard && m.held == (quota.Holding{})
}

// Forget removes the account of a node that is Free, and was removed from the durable
// list. If it comes back it has to Join anew.
func (l *Ledger) Forget(id string) {
	m := l.members[id]
	if m == nil || !l.Free(id) {
		return
	}
	l.setStandby(m, 0, 0, false)
	delete(l.members, id)
	l.order = slices.DeleteFunc(l.order, func(x *member) bool { return x == m })
}

// Tick takes back what silent nodes cannot be holding any more. Call it a few
// times a second, and after Confirm.
func (l *Ledger) Tick(now int64) {
	l.accrue(now)
	if !l.Leads(now) {
		return
	}
	due := min(now, l.confirmed)
	if l.missing != 0 && due >= l.missing {
		l.missing = 0
		l.release()
	}
	for _, m := range l.order {
		l.review(m, due)
	}
	l.narrow()
	l.formers = slices.DeleteFunc(l.formers, func(x *Ledger) bool {
		return x.held == quota.Holding{} && x.unknown == quota.Holding{} && x.level == 0
	})
}

// review takes back what was due from m.
func (l *Ledger) review(m *member, due int64) {
	switch {
	case m.dead != 0 && due >= m.dead:
		m.lost = lostShare{}
		l.forfeit(m, quota.Holding{})
	case due >= m.until:
		l.lose(m, due)
		unused := l.earnedAfterLease(m, due)
		l.forfeit(m, quota.Holding{})
		if unused > 0 {
			l.level += unused
			l.dropOverflow()
		}
	case !m.aged && !m.unheard && due >= later(m.answered, quota.Stretch(quota.Fresh)):
		l.forfeit(m, l.kept(m))
	}
}

// kept is what a node can be holding that has had no answer for quota.Fresh.
func (l *Ledger) kept(m *member) quota.Holding {
	own := min(m.held.Capacity, m.reclaimable)
	if !m.pooled {
		own = max(own, m.held.Aged(quota.ThinBurst*l.usual, l.usual).Capacity)
	}
	return quota.Holding{Rate: m.held.Rate, Capacity: own}
}

func (l *Ledger) forfeit(m *member, left quota.Holding) {
	if m.live {
		l.closeAccount(m)
	}
	m.aged = true
	if left.Rate == 0 && m.reclaimable > 0 {
		l.setStandby(m, 0, 0, m.pooled)
	}
	if left != m.held {
		l.setHeld(m, left)
		l.recount()
	}
	if m.unheard && left == (quota.Holding{}) {
		l.heard(m)
	}
}

func (l *Ledger) wants(m *member, demand, need int64) {
	l.demand += demand - m.demand
	l.need += need - m.need
	m.demand, m.need = demand, need
}

func (l *Ledger) expect(m *member, demand int64) {
	l.expected += demand - m.expected
	m.expected = demand
}
