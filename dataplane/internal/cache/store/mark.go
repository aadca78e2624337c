package store

// MarkAll lets mark change the head of every entry in place, and returns how many they were. A response
// that was requested before is not stored any more, because it would lack the mark. mark is called under
// a lock, and must not keep the head.
func (s *Store) MarkAll(mark func(head []byte)) (n int) {
	s.changing.Lock()
	defer s.changing.Unlock()
	s.purges.Store(s.purges.Load().with(func([]byte) bool { return true }))
	s.purged.Add(1)
	for _, sh := range s.table.Load().shards {
		n += sh.markAll(mark)
	}
	return n
}

func (sh *shard) markAll(mark func(head []byte)) int {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.each(func(at int) { mark(sh.block(at).head()) })
	return sh.live
}
