package member

import "slices"

// sleeper is a lease.Lease or a lease.Period. Reports leave it out while its budget is idle.
type sleeper interface {
	IsAsleep() bool
	Sleep(nonce int64)
}

// awake caches the elements of a registry that are not asleep, so that a report does not have to
// visit every idle budget. The cache is valid while registered and changes are current.
type awake[T sleeper] struct {
	// list is replaced and never changed, so callers may keep it.
	list []named[T]
	// registered is the size of the registry when list was made. A registry only grows.
	registered int
	// changes is the value of lease.Roster.Changes at that time.
	changes uint64
}

func (a *awake[T]) among(all []named[T], changes uint64) []named[T] {
	if a.registered != len(all) || a.changes != changes {
		a.registered, a.changes = len(all), changes
		a.list = slices.DeleteFunc(slices.Clone(all), func(n named[T]) bool { return n.x.IsAsleep() })
	}
	return a.list
}

func sleep[T sleeper](all []named[T], names []string, nonce int64) {
	for _, name := range names {
		if i, found := place(all, name); found {
			all[i].x.Sleep(nonce)
		}
	}
}
