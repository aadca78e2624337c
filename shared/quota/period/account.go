package period

import (
	"time"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period/internal/standby"
)

// account is the ledger's view of one process of a node: the units that it holds, and whether it still
// reports. It is not a provider's account. Amounts are in thousandths of a unit.
// A node's "net" is the units granted to it, less those returned; see balances.go.
type account struct {
	node        string
	incarnation uint64
	heard       time.Time // time of the last report; zero = silent, and left out of Ledger.held and demand
	granted     int64     // this ledger's grants to it in this period
	returned    int64
	received    int64
	foreign     int64 // the period's foreign use, as the node last reported it
	has         int64 // spendable units, including grants in transit; below 0 = a debt
	demand      int64
	estimates   int64     // estimated cost of its requests in flight
	inFlight    int64     // cost of its requests in flight whose price is known
	saved       int64     // the last quota.PeriodReport.Saved
	reported    time.Time // like heard, but kept during silence
	waits       []*request
	callers     []quota.CallerUse  // of the last report that had any
	told        quota.PeriodAnswer // the last response
	answered    time.Time
	share       *standby.Share // nil = it takes no standby share

	// earlier is the node's net under earlier leaders. series identifies the node's count of its net, and changes
	// when the node restarts without its units.
	series  uint64
	earlier int64

	activity  activity
	following following
	listing   listing
	// left is true after the final report of a node that followed this ledger, and dead once the process is proven
	// to have ended.
	left, dead bool
	// givenUp is true once the ledger has stopped waiting for the node; see giveUp. unsettled is the units that it
	// then held, which it may or may not have spent.
	givenUp   bool
	unsettled int64
	crash     crash
}

// crash says whether a process is known to have ended without keeping its units on its disk.
type crash int

const (
	// unproven means that the process or its successor may still spend the units.
	unproven crash = iota
	// proven means that the process has ended, and that nobody can spend its units any more.
	proven
	// booked means proven, and that giveUp has booked the units as orphaned, which a provider's count may free.
	booked
)

// activity says whether a node uses the window. Only setActive and Dismiss change it.
type activity int

const (
	// idle means that the node is silent, or has reported that no request uses this budget.
	idle activity = iota
	// active means that it reports, and is not idle. Except in a budget, it need not have requests.
	active
	// omitted means that it is idle, and may leave the window out of its reports.
	omitted
)

// following says whether a node has accepted this ledger's leader and reported its balance.
type following int

const (
	// neverFollowed means that the node has not followed this ledger yet.
	neverFollowed following = iota
	// followedBefore means that the node has followed this ledger, which has inherited another writer's record
	// since.
	followedBefore
	// reconciled means that the node's reported balance was compared with the inherited record.
	reconciled
)

// listing says whether the stored balances include a node. Only a listed node is granted units.
type listing int

const (
	// unlisted means that the newest write lacks the node, or predates a new period or another writer's record.
	unlisted listing = iota
	// beingListed means that the newest write has the node, but has not succeeded.
	beingListed
	// listed means that both the stored record and the newest write have it.
	listed
)

func (a *account) isListed() bool { return a.listing == listed }

// IsHeard implements standby.Process.
func (a *account) IsHeard() bool { return !a.heard.IsZero() }

// Spent implements standby.Process.
func (a *account) Spent() int64 { return a.granted - a.returned - a.has }

// net is the units granted to the node by all leaders, less those returned. Some may be in transit.
func (a *account) net() int64 { return a.earlier + a.granted - a.returned }

func (a *account) beginPeriod() {
	a.granted, a.returned, a.received, a.earlier = 0, 0, 0, 0
	a.has, a.estimates, a.inFlight, a.unsettled = 0, 0, 0, 0
	a.listing = unlisted
}
