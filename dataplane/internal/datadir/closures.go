package datadir

import "apiproxy.internal/shared/wire"

// Closures are what was closed when the previous process ended; there are none if the file is
// missing or damaged.
func (d *Dir) Closures() []wire.StoredClosure {
	all, _ := load[[]wire.StoredClosure](d, closuresFile)
	return all
}

// SaveClosures replaces them. The slice must not be nil.
func (d *Dir) SaveClosures(all []wire.StoredClosure) error { return save(d, closuresFile, all) }
