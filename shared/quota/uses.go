package quota

import (
	"cmp"
	"slices"
)

// A sliding window allows a number of requests in any interval of its length. Each request takes a slot,
// which becomes free one window later.

const (
	// Margin is how much longer than its window a slot of a sliding window stays taken. It
	// covers the difference between the times that two requests need to reach the provider.
	Margin = 25 * Second / 1000
	// resolution divides a window into steps. Slots that become free in the same step share an
	// entry, which bounds the memory of Uses whatever the limit.
	resolution = 2048
)

// FreeAt is when a slot of a sliding window of that length is free again if it is used at now.
func FreeAt(now, window int64) int64 {
	step := max(window/resolution, 1)
	at := now + Stretch(window) + Margin
	return at + (step-at%step)%step
}

// Uses are the taken slots of a sliding window, in micro-tokens, by when they become free. The
// zero value is empty.
type Uses struct {
	// entries are ordered by the time at which they become free, and no two have the same time.
	entries []use
	total   int64
}

type use struct{ free, amount int64 }

// Total is how much is taken.
func (u *Uses) Total() int64 { return u.total }

func (u *Uses) find(free int64) (int, bool) {
	return slices.BinarySearchFunc(u.entries, free, func(e use, free int64) int { return cmp.Compare(e.free, free) })
}

// Add marks an amount as taken until the time free.
func (u *Uses) Add(free, amount int64) {
	if amount <= 0 {
		return
	}
	u.total += amount
	if i, found := u.find(free); found {
		u.entries[i].amount += amount
	} else {
		u.entries = slices.Insert(u.entries, i, use{free, amount})
	}
}

// Remove undoes Add, as far as that amount is still taken.
func (u *Uses) Remove(free, amount int64) {
	if i, found := u.find(free); found {
		amount = min(amount, u.entries[i].amount)
		u.entries[i].amount -= amount
		u.total -= amount
	}
}

// Expire frees the slots that are due at now, and returns their amount.
func (u *Uses) Expire(now int64) (freed int64) {
	n := 0
	for ; n < len(u.entries) && u.entries[n].free <= now; n++ {
		freed += u.entries[n].amount
	}
	if n > 0 {
		u.entries, u.total = slices.Delete(u.entries, 0, n), u.total-freed
	}
	return freed
}

// Cut removes an amount that the leader accounts for from now on. It begins with the slots that
// become free last.
func (u *Uses) Cut(amount int64) {
	for amount > 0 && len(u.entries) > 0 {
		last := &u.entries[len(u.entries)-1]
		part := min(amount, last.amount)
		amount, last.amount, u.total = amount-part, last.amount-part, u.total-part
		if last.amount == 0 {
			u.entries = u.entries[:len(u.entries)-1]
		}
	}
}

// When is the time by which an amount has become free. It is Forever if less than that is taken.
func (u *Uses) When(amount int64) int64 {
	for _, e := range u.entries {
		amount -= e.amount
		if amount <= 0 {
			return e.free
		}
	}
	return Forever
}
