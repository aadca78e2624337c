package store

import (
	"bytes"
	"hash/maphash"
)

// ReplaceBody gives the entry of a resource that has the body old another form of the same content.
// It does nothing if that entry has been replaced, purged or invalidated since it was read.
func (s *Store) ReplaceBody(resource, old, body []byte, now int64) {
	sum := maphash.Bytes(s.seed, resource)
	if sh := s.shard(sum); sh != nil {
		sh.replaceBody(resource, sum, old, body, now)
	}
}

func (sh *shard) replaceBody(resource []byte, sum uint64, old, body []byte, now int64) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.closed {
		return // The entry has moved in its old form, which is still valid.
	}
	for ref := sh.buckets[sh.bucket(sum)]; ref != 0; {
		b := sh.block(position(ref))
		ref = b.next()
		// A running purge would miss an entry that moves to the head of the log.
		if !b.belongs(resource) || !bytes.Equal(b.body(), old) || sh.store.beingPurged(b.key()) {
			continue
		}
		// Making room may overwrite the block, so its key and head are copied.
		key := Key{Bytes: bytes.Clone(b.key()), Group: b.group()}
		sh.write(key, sum, &Entry{Owner: b.owner(), Head: bytes.Clone(b.head()), Body: body, Until: b.until()}, now)
		return
	}
}
