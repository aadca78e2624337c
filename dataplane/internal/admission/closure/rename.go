package closure

// When a paused account is renamed, the configuration and the leader's decision to move the
// pause reach a node in either order. The node bridges the time between them by itself.

// PauseLeft is Left for an account, also while its pause moves to another name.
func (c *Closure) PauseLeft(now int64) int64 {
	// until is read twice because a pause moves both ways, set before it is cleared.
	until := max(c.until.Load(), c.bridged.Load(), c.until.Load())
	if until == 0 || until == Forever {
		return until
	}
	return max(until-now, 0)
}

// Configure comes before a revision is in force. accounts has the closure name of each of its
// accounts, with the names that the account had in the revision before, if it was renamed.
func (s *Set) Configure(revision uint64, accounts map[string][]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	inForce := s.accounts
	s.revision, s.accounts = revision, make(map[string]*Closure, len(accounts))
	for name, before := range accounts {
		c := s.get(name)
		if inForce[name] == nil {
			c.bridged.Store(0) // The pause belonged to an account that had this name earlier.
		}
		for _, from := range before {
			c.bridged.Store(max(c.bridged.Load(), s.get(from).until.Load(), s.get(from).bridged.Load()))
		}
		s.accounts[name] = c
	}
}

// LeaderRuns follows Answered, with the leader's revision. If the node runs the same one, the
// leader's decisions are about the names that the node uses.
func (s *Set) LeaderRuns(revision uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if revision != s.revision {
		return
	}
	for _, c := range s.accounts {
		c.bridged.Store(0)
	}
}
