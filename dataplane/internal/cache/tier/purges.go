package tier

import "slices"

// maxPurges is how many purges a node remembers: as many as the leader's list has.
const maxPurges = 64

// Purge is an operator's order to forget answers.
type Purge struct {
	ID      string // never used again
	Selects func(key []byte) bool
}

// Purges are the purges that a node has heard of, oldest first. They are never carried
// out in the shared cache: each answer there names the last purge that its node knew when
// it asked, and whoever reads it compares it with those that came after. An answer of a
// node that was away can therefore not bring back what was purged meanwhile.
//
// Immutable; the zero value is that of a node on its own, which hears of none.
type Purges struct {
	last []Purge
	own  []ownPurge
}

// ownPurge is a purge of a node on its own. Other nodes that share its Redis know nothing of it, so
// it marks no entries and goes by their time.
type ownPurge struct {
	selects func(key []byte) bool
	at      int64 // in unix nanoseconds
}

// WithOwn is p with a purge of a node on its own. The oldest of too many selects everything.
func (p *Purges) WithOwn(selects func(key []byte) bool, at int64) *Purges {
	own := append(slices.Clone(p.own), ownPurge{selects, at})
	if len(own) > maxPurges {
		own = own[1:]
		own[0].selects = func([]byte) bool { return true }
	}
	return &Purges{own: own}
}

// Outdates reports whether a purge of WithOwn is meant for an entry that was stored at that time.
func (p *Purges) Outdates(key []byte, stored int64) bool {
	return slices.ContainsFunc(p.own, func(o ownPurge) bool { return stored <= o.at && o.selects(key) })
}

// Hear is p with what a list of the leader adds to it. That begins with the last purge of
// p, or one before it; if not, purges may have been missed, and p's own count no more.
func (p *Purges) Hear(list []Purge) *Purges {
	known := p.Last()
	if i := slices.IndexFunc(list, func(l Purge) bool { return l.ID == known }); i >= 0 {
		list = slices.Concat(p.last, list[i+1:])
	}
	return &Purges{last: slices.Clone(list[max(0, len(list)-maxPurges):])}
}

// Last is what an answer is marked with that is asked for now.
func (p *Purges) Last() string {
	if len(p.last) == 0 {
		return ""
	}
	return p.last[len(p.last)-1].ID
}

// Spare reports whether no purge is meant for the answer with that key and that mark. It
// is not known of a mark that is older than all purges here, or newer.
func (p *Purges) Spare(mark string, key []byte) bool {
	if mark == p.Last() {
		return true
	}
	i := slices.IndexFunc(p.last, func(l Purge) bool { return l.ID == mark })
	return i >= 0 && !slices.ContainsFunc(p.last[i+1:], func(l Purge) bool { return l.Selects(key) })
}
