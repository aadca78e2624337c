package period

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
)

// Book has the ledgers of all windows. When a configuration renames or merges accounts, it keeps each
// total with its account (its "owner"; see owner.go). It is not safe for concurrent use.
//
// A ledger is retired if the configuration no longer has its name. A lineage is an owner's permanent id.
// A portion is a fixed amount of usage in a record, with an owner of its own.
type Book struct {
	// writer names this process in the records that it writes.
	writer string
	open   bool
	// ledgers has every window that was restored or configured, by name. None is ever removed.
	ledgers map[string]*Ledger
	// names lists the ledgers that have parameters, and so can serve nodes. See Names.
	names []string
	// owners describes the periods of the configuration in force, ordered by name.
	owners []quota.Owner
	// lostAfter is true if the configuration in force sets cluster.lost_after. See Params.LostAfter.
	lostAfter  bool
	standalone bool
	// clusterSize is that of SetClusterSize.
	clusterSize int
}

// NewBook makes an empty book; see New for writer.
func NewBook(writer string) *Book { return &Book{writer: writer, ledgers: map[string]*Ledger{}} }

// SetStandalone says that the only node is in this process, and needs no standby share. Call it before
// Configure.
func (b *Book) SetStandalone() { b.standalone = true }

// SetClusterSize says among how many nodes the standby shares of budgets are divided, and reports whether that is new.
func (b *Book) SetClusterSize(nodes int) (changed bool) {
	if nodes == b.clusterSize {
		return false
	}
	b.clusterSize = nodes
	for _, l := range b.ledgers {
		l.clusterSize = nodes
	}
	return true
}

// Restore adds a stored record. Call Configure after it.
func (b *Book) Restore(window string, found quota.PeriodRecord, seq uint64) {
	b.ledgers[window] = New(Params{}, b.writer, found, seq)
	b.ledgers[window].open, b.ledgers[window].clusterSize = b.open, b.clusterSize
}

// Ledger returns the ledger of a window, or nil if Names does not list it.
func (b *Book) Ledger(window string) *Ledger {
	if l := b.ledgers[window]; l != nil && l.params.Rule != nil {
		return l
	}
	return nil
}

// Names lists the windows that nodes may use. The order is fixed, with former names first.
func (b *Book) Names() []string { return b.names }

// Open lets all ledgers, including those added later, reserve and grant units. A leader calls it once
// the live nodes have reported, or it has waited long enough for them.
func (b *Book) Open() {
	b.open = true
	for _, l := range b.ledgers {
		l.Open()
	}
}

// Add configures one window. Unlike Configure, it does not look for a former name.
func (b *Book) Add(w config.Window) *Ledger {
	if b.Ledger(w.Name) == nil {
		b.names = append(b.names, w.Name)
	}
	if b.ledgers[w.Name] == nil {
		b.Restore(w.Name, quota.PeriodRecord{}, 0)
	}
	l := b.ledgers[w.Name]
	params := Of(w)
	params.LostAfter = b.lostAfter
	if b.standalone {
		params.Standby = 0
	}
	l.Configure(params)
	l.open, l.retired = b.open, false
	return l
}

func periodOwners(doc *config.Document) []quota.Owner {
	return slices.DeleteFunc(Owners(doc), func(o quota.Owner) bool { return !o.Period })
}

// Configure applies a configuration. A removed window keeps its ledger, so that putting it back refills
// nothing.
func (b *Book) Configure(now time.Time, doc *config.Document) {
	b.lostAfter = doc.LostAfter() > 0
	for _, l := range b.ledgers {
		l.retired = true
	}
	for _, w := range doc.Windows() {
		if w.Kind == config.Period {
			b.Add(w)
		}
	}
	b.owners = periodOwners(doc)
	b.reassign(now)
	for _, o := range b.owners {
		l := b.ledgers[o.Window]
		switch before := l.period.Ownership; {
		case before == nil: // The window is new, or an older release wrote its record.
			l.assign(o, nil)
			l.unattributed = max(l.period.Foreign, 0)
		case before.Owner.Window != o.Window: // The name has passed to another account.
			l.handOver(o)
		}
	}
	b.relate(now)
}

// recordedOwners lists the ledgers that have parameters or whose period has not ended, and the owners in their
// records. For each ledger in turn, owners has its own owner and then those of its portions.
func (b *Book) recordedOwners(now time.Time) (ledgers []*Ledger, owners []quota.Owner) {
	for _, name := range slices.Sorted(maps.Keys(b.ledgers)) {
		l := b.ledgers[name]
		o := l.period.Ownership
		// Nodes may still use a standby share under a former name, although its period has ended.
		isOver := !now.Before(l.period.End) && !l.wasSetBack(now) && l.standby.Totals().WithheldNext == 0
		if o == nil || (l.params.Rule == nil && isOver) {
			continue
		}
		ledgers, owners = append(ledgers, l), append(owners, o.Owner)
		for _, p := range o.Portions {
			owners = append(owners, p.Owner)
		}
	}
	return ledgers, owners
}

// successors is Successors with one more rule: an owner without a successor continues under its own name if the
// configuration has that name again, as when an earlier revision is restored.
func (b *Book) successors(before, after []quota.Owner) []int {
	next := Successors(before, after)
	for j, to := range after {
		l := b.ledgers[to.Window]
		if l == nil || l.period.Ownership == nil {
			continue
		}
		o := l.period.Ownership.Owner
		if i := slices.Index(next, j); i >= 0 && before[i].Lineage != o.Lineage { // The name belongs to another account.
			continue
		}
		for i, from := range before {
			if next[i] < 0 && from.Window == o.Window && from.Lineage == o.Lineage && sameKindAndLength(from, to) {
				next[i] = j
			}
		}
	}
	return next
}

// reassign replaces each recorded owner by its successor, which inherits its lineage.
func (b *Book) reassign(now time.Time) {
	ledgers, owners := b.recordedOwners(now)
	next := b.successors(owners, b.owners)
	for j := range b.owners {
		o := &b.owners[j]
		o.Lineage = o.Window + "/" + o.Keys[0]
		for i, from := range owners {
			if next[i] == j && o.Secrets == nil { // They stay until Identify has newer ones.
				o.Secrets = from.Secrets
			}
		}
		for i, from := range owners {
			if next[i] == j && from.Lineage != "" { // A lost record that was rebuilt from a node's report has none.
				o.Lineage = from.Lineage
				break
			}
		}
	}
	for i, j := range next {
		if j >= 0 {
			owners[i] = b.owners[j]
		} else if l := b.ledgers[owners[i].Window]; l != nil && !l.retired {
			owners[i].Window = "" // Another account has the name now, and must not be charged.
		}
	}
	for _, l := range ledgers {
		// Take this ledger's entries from the front of owners; see recordedOwners for their order.
		parts := slices.Clone(l.period.Ownership.Portions)
		for i := range parts {
			parts[i].Owner = owners[1+i]
		}
		l.assign(owners[0], parts)
		owners = owners[1+len(parts):]
	}
}

// relate connects the ledgers whose usage counts for the same window (see carry.go), and rebuilds names.
func (b *Book) relate(now time.Time) {
	ledgers, _ := b.recordedOwners(now)
	groups := map[string][]*Ledger{}
	for _, l := range ledgers {
		o := l.period.Ownership
		groups[o.Owner.Window] = append(groups[o.Owner.Window], l)
		for _, p := range o.Portions {
			groups[p.Owner.Window] = slices.Compact(append(groups[p.Owner.Window], l))
		}
	}
	delete(groups, "")
	for _, l := range ledgers {
		window := l.period.Ownership.Owner.Window
		l.related = groups[window]
		if next := b.ledgers[window]; l.retired && next != nil && !next.retired {
			l.Configure(next.params) // Some nodes may still run the earlier configuration.
			if l.wasSetBack(now) {   // A wrong clock has moved the period's end; see rewind.go.
				l.advance(now)
			}
		}
	}
	b.names = slices.DeleteFunc(slices.Sorted(maps.Keys(b.ledgers)), func(name string) bool {
		return b.Ledger(name) == nil || !b.ledgers[name].retired
	})
	for _, o := range b.owners {
		b.names = append(b.names, o.Window)
	}
}

// maxPortions is the number of portions at which a window accepts no more imports.
const maxPortions = 100

// Import adds a node's usage from when it was standalone. Repeating it changes nothing. It returns the imports that
// match no window, or one that has maxPortions already.
func (b *Book) Import(now time.Time, all []quota.Import) (unknown []quota.Import) {
	return b.addImports(now, all, false)
}

// Reimport is Import for the imports that an earlier leader had accepted. After a lost store, the
// totals that nodes report include them already, so they are not counted again.
func (b *Book) Reimport(now time.Time, all []quota.Import) { b.addImports(now, all, true) }

func (b *Book) addImports(now time.Time, all []quota.Import, reimport bool) (unknown []quota.Import) {
	owners := make([]quota.Owner, len(all))
	for i := range all {
		owners[i] = all[i].Owner
	}
	for i, j := range Successors(owners, b.owners) {
		p := all[i].Portion
		if p.Source == "" || !now.Before(all[i].End) {
			continue
		}
		p.Used = min(max(p.Used, 0), quota.MaxTotal) - b.imported(now, p.Source)
		if p.Used <= 0 {
			continue
		}
		if j < 0 || len(b.ledgers[b.owners[j].Window].period.Ownership.Portions) >= maxPortions {
			unknown = append(unknown, all[i])
			continue
		}
		p.Owner = b.owners[j]
		l := b.ledgers[p.Owner.Window]
		l.advance(now)
		l.assign(p.Owner, append(slices.Clone(l.period.Ownership.Portions), p))
		if reimport {
			l.addRecovered(now, -min(p.Used, l.recoveredUsage(now)))
		}
	}
	return unknown
}

func (b *Book) imported(now time.Time, source string) (used int64) {
	for _, l := range b.ledgers {
		if l.period.Ownership == nil || !now.Before(l.period.End) {
			continue
		}
		for _, p := range l.period.Ownership.Portions {
			if p.Source == source {
				used += p.Used
			}
		}
	}
	return used
}

// Export turns the records of a standalone node into imports.
func Export(now time.Time, node string, records map[string]quota.PeriodRecord) (all []quota.Import) {
	for _, name := range slices.Sorted(maps.Keys(records)) {
		r := records[name]
		if r.Ownership == nil {
			r.Ownership, r.Counted = &quota.Ownership{Owner: quota.Owner{Window: name, Period: true}}, max(r.Foreign, 0)
		}
		r = AfterCrash(r)
		if r.KnownPrices { // Unsettled units of known price are exported as used; estimates are not.
			r.Unsettled = 0
		}
		// Leave out Counted, the foreign use that the provider reported: it may be the cluster's own usage.
		own := quota.Portion{Owner: r.Ownership.Owner, Used: New(Params{}, "", r, 0).ownUsage() - r.Counted - r.Unsettled}
		for i, p := range append([]quota.Portion{own}, r.Ownership.Portions...) {
			if p.Used > 0 && now.Before(r.End) {
				p.Source = fmt.Sprintf("%s/%s/%d", node, name, i)
				all = append(all, quota.Import{Portion: p, End: r.End})
			}
		}
	}
	return all
}

// Gap is a new window that begins at 0 although it may continue one that was used.
type Gap struct {
	Move
	Used config.Units
	// MayContinue says that the total still follows if the nodes find the same secret; see Identify.
	MayContinue bool
}

// Message describes the gap to an operator.
func (g Gap) Message() string {
	if !g.MayContinue {
		return fmt.Sprintf("%s begins at 0: nothing shows whether it continues %s, of which %s units are used", describe(g.To), describe(g.From), g.Used)
	}
	return fmt.Sprintf("%s begins at 0, unless it has the same key or token as %s, of which %s units are used", describe(g.To), describe(g.From), g.Used)
}

func describe(o quota.Owner) string {
	if config.IsBudget(o.Window) {
		return "the window " + path.Base(o.Window) + " of " + o.Account
	}
	return "the window " + path.Base(o.Window) + " of account " + o.Account
}

// Gaps lists the windows of doc that would begin at 0, although they may continue a window that was
// used.
func (b *Book) Gaps(now time.Time, doc *config.Document) (gaps []Gap) {
	_, before := b.recordedOwners(now)
	after := periodOwners(doc)
	continued, kept := make([]bool, len(after)), map[string]bool{}
	for i, j := range b.successors(before, after) {
		if j >= 0 {
			continued[j], kept[before[i].Window] = true, true
		}
	}
	for j, to := range after {
		if l := b.ledgers[to.Window]; continued[j] || (l != nil && l.period.Ownership == nil) {
			continue
		}
		best := Gap{}
		for _, from := range before {
			l := b.ledgers[from.Window]
			if l == nil || l.retired || l.used() <= 0 || config.IsBudget(from.Window) != config.IsBudget(to.Window) {
				continue
			}
			abandoned := !kept[from.Window] && (sameKindAndLength(from, to) || from.Account == to.Account)
			firstKey := path.Base(from.Lineage) // A lineage ends with the owner's original key, which from.Keys may lack.
			split := sameKindAndLength(from, to) && (overlap(from.Keys, to.Keys) || slices.Contains(to.Keys, firstKey))
			if (abandoned || split) && (best.Used == 0 || similarity(from, to) > similarity(best.From, to)) {
				best = Gap{Move{from, to}, config.Units(l.used()), !kept[from.Window] && sameKindAndLength(from, to) && from.Secrets != nil && overlap(from.Upstreams, to.Upstreams)}
			}
		}
		if best.Used > 0 {
			gaps = append(gaps, best)
		}
	}
	return gaps
}
