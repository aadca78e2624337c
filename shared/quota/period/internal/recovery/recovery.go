// Package recovery finds the units of a period that earlier leaders and crashed nodes had reserved and
// not spent, so that a crash does not waste them. Amounts are in thousandths of a unit.
//
// The stored record has balances (quota.Balances): the leader's free units, and each node's net, which is
// the units received from all leaders less those returned. Only a write changes their sum. So once all
// listed nodes follow the next leader and have reported their nets, the rest of that sum is unspent, and
// no node can get it from the earlier leader any more. Nets are comparable only within one Series,
// which changes when a node restarts without its units. Series 0 means a release without nets.
//
// If a listed node has crashed, nobody knows what it spent after the last write. The rest is then
// unsettled: it shows as unaccounted, and not as used. It is orphaned once every process that may have
// it is proven to have ended. Only orphaned units can be freed by the provider's count.
//
// Invariant: inherited units become free only in Confirm, by a write that began when no node was
// awaited. Units that may have been spent become unsettled instead. The exceptions rest on
// outside evidence: RecoverHeld on an operator's word, and TakeOrphaned on the provider's count.
package recovery

import (
	"maps"
	"slices"
	"time"

	"apiproxy.internal/shared/quota"
)

// Timeout is the silence after which a node is not expected to report its balance any more.
const Timeout = time.Minute

// Balances has the units that one ledger has inherited in a period, and the unsettled ones. The zero
// value is a period that has just begun.
//
// The argument total of a method is the sum that all ledgers have reserved. No more than that is
// inherited.
type Balances struct {
	// inherited is the free units of earlier leaders, corrected by the nets that nodes have reported
	// since. It can be negative until awaited is empty.
	inherited int64
	// doubtful is true if inherited may include spent units.
	doubtful bool
	// awaited has the entries of nodes that have not followed this ledger yet: those of earlier leaders, and
	// restarted ones (Await).
	awaited map[string]quota.NodeBalance
	// dead has those of the awaited nodes that are proven dead or given up as lost.
	dead map[string]bool
	// awaitedSince is when the ledger began to wait for them. Zero means just now.
	awaitedSince time.Time
	// heldAtStop is each node's units when the previous leader stopped cleanly, until the node reports.
	heldAtStop map[string]int64
	// recovering is the part of inherited that the write in progress recovers.
	recovering int64
	// written is true once a write of this ledger has succeeded.
	written bool
	// unsettled is the units that crashed or silent processes may have spent.
	unsettled int64
	// orphaned is the part of unsettled that no process can spend any more.
	orphaned int64
	// missing has the entries of nodes that Tick has stopped waiting for, until they report another series. Such a
	// node may still be alive, or have its units on disk. pendingOrphans is the part of unsettled that is orphaned
	// once no node is missing.
	missing        map[string]quota.NodeBalance
	pendingOrphans int64
}

// New inherits the record that a ledger finds when it begins.
func New(found quota.PeriodRecord) Balances {
	var b Balances
	if found.Held != nil {
		b.heldAtStop = maps.Clone(*found.Held)
	}
	b.Inherit(found, found.Reserved)
	return b
}

// Inherit takes over the balances of another writer's record of the current period.
func (b *Balances) Inherit(found quota.PeriodRecord, total int64) {
	var stored quota.Balances
	if found.Balances != nil {
		stored = found.Balances.Sane()
	}
	*b = Balances{
		inherited: stored.Free,
		// If this ledger has written before, two leaders have written in turn. A late report may then show an
		// outdated net, so the inherited units are doubtful.
		doubtful:   stored.Doubtful || b.written,
		awaited:    make(map[string]quota.NodeBalance, len(stored.Nodes)),
		dead:       map[string]bool{},
		missing:    map[string]quota.NodeBalance{},
		heldAtStop: b.heldAtStop,
		written:    b.written,
		unsettled:  min(max(found.Unsettled, 0), quota.MaxTotal),
	}
	b.Orphan(found.Orphaned)
	// The record does not say which node caused the doubt, so that node may be alive. No report removes this
	// placeholder, which keeps the doubtful units from being orphaned.
	if b.doubtful {
		b.missing[""] = quota.NodeBalance{}
	}
	for _, n := range stored.Nodes {
		b.awaited[n.Node] = n
	}
	// Older releases leave the units held at a clean stop out of the balances.
	for node, held := range b.heldAtStop {
		entry := b.awaited[node]
		entry.Node = node
		entry.Unspent = max(entry.Unspent, min(held, quota.MaxTotal))
		b.awaited[node] = entry
	}
	b.conclude(total)
}

// Disinherit forgets the inherited units and which are orphaned, as when their record turns out to be outdated.
func (b *Balances) Disinherit() {
	b.inherited = 0
	b.recovering = 0
	b.awaited = nil
	b.orphaned = 0
}

// Await waits for the next process of a node, which continues the given balance.
func (b *Balances) Await(entry quota.NodeBalance) {
	if !b.IsWaiting() {
		b.awaited = map[string]quota.NodeBalance{}
		b.dead = map[string]bool{}
		b.awaitedSince = time.Time{}
	}
	if b.missing == nil {
		b.missing = map[string]quota.NodeBalance{}
	}
	b.awaited[entry.Node] = entry
}

// IsWaiting reports whether a node of an earlier leader, or a restarted one, has yet to follow this ledger.
func (b *Balances) IsWaiting() bool { return len(b.awaited) > 0 }

// Reconcile applies the balance of a node that has begun to follow this ledger. reported.Unspent is the
// units that the node held before that. estimated says that requests reserve estimates.
func (b *Balances) Reconcile(reported quota.NodeBalance, estimated bool, total int64) {
	entry, awaited := b.awaited[reported.Node]
	delete(b.awaited, reported.Node)
	missed, wasMissing := b.missing[reported.Node]
	isSameSeries := reported.Series == missed.Series
	if !isSameSeries {
		delete(b.missing, reported.Node)
	}
	switch {
	// A node that was given up is back with the same series. Of its units, only those that leaders had granted were
	// unsettled, and not those from its standby share.
	case !awaited && wasMissing && isSameSeries && missed.Series != 0:
		b.settleMissing(min(reported.Unspent, max(missed.Unspent+reported.Net-missed.Net, 0)))
	case !awaited && wasMissing: // It is back with another series or with series 0, and still has these units.
		b.settleMissing(reported.Unspent)
	case !awaited:
		b.Settle(reported.Unspent)
	case entry.Series != 0 && entry.Series == reported.Series: // Grants since the record came out of the free units.
		b.inherited += entry.Net - reported.Net
	// The record of an older release has no net. The node's units count as used, unless it still holds them.
	case entry.Series == 0 && !estimated:
	default: // The node has restarted, or the record has no net.
		b.inherited += entry.Unspent - reported.Unspent
		b.doubtful = true
	}
	b.conclude(total)
}

// settleMissing accounts for units that a missing node turns out not to have spent. It also takes them out of
// pendingOrphans, or the unsettled units of a live node would later be orphaned in their place.
func (b *Balances) settleMissing(amount int64) {
	if b.doubtful { // conclude has not booked them as unsettled yet.
		b.inherited -= amount
		return
	}
	b.pendingOrphans = max(b.pendingOrphans-amount, 0)
	b.Settle(amount)
}

// ReconcileEnded applies the last balance of a process that has ended without following this ledger.
func (b *Balances) ReconcileEnded(reported quota.NodeBalance, total int64) {
	entry := b.awaited[reported.Node]
	if entry.Series == 0 || entry.Series != reported.Series {
		return
	}
	delete(b.awaited, reported.Node)
	b.inherited += entry.Net - reported.Net
	b.conclude(total)
}

// MarkDead notes which awaited nodes are proven dead or lost. The wait for them ends only at the next
// Tick, because a report that such a node has already sent may still arrive.
func (b *Balances) MarkDead(isDead func(node string) bool) {
	for node := range b.awaited {
		if isDead(node) {
			b.dead[node] = true
		}
	}
}

// Tick stops waiting for the nodes that are dead or have been silent for too long.
func (b *Balances) Tick(now time.Time, total int64) {
	if b.awaitedSince.IsZero() {
		b.awaitedSince = now
	}
	for node, entry := range b.awaited {
		if b.dead[node] || now.Sub(b.awaitedSince) > Timeout {
			delete(b.awaited, node)
			b.missing[node] = entry
			b.inherited += entry.Unspent
			b.doubtful = true
		}
	}
	b.conclude(total)
}

// conclude books doubtful units as unsettled once no node is awaited.
func (b *Balances) conclude(total int64) {
	if b.IsWaiting() {
		return
	}
	b.inherited = min(max(b.inherited, 0), total)
	if b.doubtful {
		b.unsettled += b.inherited
		b.pendingOrphans += b.inherited
		b.inherited = 0
		b.doubtful = false
	}
	if len(b.missing) == 0 {
		b.Orphan(b.pendingOrphans)
		b.pendingOrphans = 0
	}
}

// Outstanding is the units that may still be recovered.
func (b *Balances) Outstanding() int64 {
	sum := b.inherited
	for _, n := range b.awaited {
		sum += n.Unspent
	}
	return max(sum, 0)
}

// Recoverable is the amount that the next write can add to the free units.
func (b *Balances) Recoverable() int64 {
	if b.IsWaiting() {
		return 0
	}
	return b.inherited
}

// ForRecord returns the balances to store, so that the next leader can continue the recovery.
func (b *Balances) ForRecord() quota.Balances {
	return quota.Balances{Free: b.inherited, Doubtful: b.doubtful, Nodes: slices.Collect(maps.Values(b.awaited))}
}

// BeginWrite notes that a write has begun. It recovers nothing unless the ledger is open.
func (b *Balances) BeginWrite(open bool) {
	b.recovering = 0
	if open {
		b.recovering = b.Recoverable()
	}
}

// Confirm applies a write that has succeeded, and returns the units that are free now.
func (b *Balances) Confirm() (recovered int64) {
	recovered = b.recovering
	b.inherited -= recovered
	b.recovering = 0
	b.written = true
	return recovered
}

// Unsettled is the units that crashed or silent processes may have spent.
func (b *Balances) Unsettled() int64 { return b.unsettled }

// AddUnsettled says that nobody knows whether an amount was spent.
func (b *Balances) AddUnsettled(amount int64) { b.unsettled += amount }

// Settle says that an unsettled amount is accounted for.
func (b *Balances) Settle(amount int64) {
	b.unsettled = max(b.unsettled-amount, 0)
	b.orphaned = min(b.orphaned, b.unsettled)
}

// SettleDownTo says that all unsettled units beyond an amount are accounted for. Nobody knows which ones those are.
// So it removes orphaned units first, which leaves a provider's count the fewest to free.
func (b *Balances) SettleDownTo(amount int64) {
	settled := max(b.unsettled-amount, 0)
	b.pendingOrphans = max(b.pendingOrphans-settled, 0)
	b.Orphan(-settled)
	b.Settle(settled)
}

// Orphaned is the part of Unsettled that no process can spend any more.
func (b *Balances) Orphaned() int64 { return b.orphaned }

// Orphan says that the process with this unsettled amount has ended. A negative amount undoes that.
func (b *Balances) Orphan(amount int64) { b.orphaned = min(max(b.orphaned+amount, 0), b.unsettled) }

// TakeOrphaned removes up to an amount of orphaned units that were not spent, and returns how many.
func (b *Balances) TakeOrphaned(amount int64) (taken int64) {
	taken = min(amount, b.orphaned)
	b.orphaned -= taken
	b.unsettled -= taken
	return taken
}

// ForgetHeld forgets the units that a node held when the previous leader stopped.
func (b *Balances) ForgetHeld(node string) { delete(b.heldAtStop, node) }

// ForgetAllHeld is ForgetHeld for all nodes.
func (b *Balances) ForgetAllHeld() { b.heldAtStop = nil }

// RecoverHeld says that nodes have spent nothing since the previous leader stopped. It returns the units
// that they held then, which are free at once.
func (b *Balances) RecoverHeld() (recovered int64) {
	for _, held := range b.heldAtStop {
		recovered += held
		if b.IsWaiting() {
			b.inherited -= held
		} else {
			b.settleMissing(held)
		}
	}
	b.heldAtStop = nil
	return recovered
}
