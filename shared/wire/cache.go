package wire

// InvalidateSubject is where nodes tell each other of writes to cached resources. It stays
// within the nodes' account.
func InvalidateSubject(to string) string { return "cache.invalidate." + to }
