package serving

// A pruned node may leave the logs of old blocks out of a list, without an error. Nodes prune from the oldest block
// on, so the receipts of one block prove all later ones. The first upstream is trusted as in a direct call.

const (
	// keptDepth is how many blocks every node is assumed to keep.
	keptDepth = 10_000
	// The first blocks of a chain are mostly empty, so the receipts at the end of its first hundredth prove all.
	earliestPart = 100
)

// history is how far below the head a spare has shown receipts, or has lately failed to.
type history struct {
	depth, lacksDepth uint64
	lacksUntil        int64

	wanted    uint64 // the block for the next Request
	isRunning bool
}

func (s *State) head(u *upstream) uint64 { return max(u.height, s.Height(s.Serving())) }

// depth is how far below the head a list begins, as far as receipts can show that.
func (s *State) depth(u *upstream, from uint64) uint64 {
	head := s.head(u)
	return head - min(max(from, head/earliestPart), head)
}

func (s *State) hasHistory(u *upstream, n *Need) bool {
	return !n.HasFrom || u.name == s.usable[0] || (s.head(u) > 0 && s.depth(u, n.From) <= max(u.history.depth, keptDepth))
}

// admitList tries the earliest block first, so that a spare with the whole history is asked only once.
func (s *State) admitList(now int64, u *upstream, n *Need) Verdict {
	h := &u.history
	isLacking := now < h.lacksUntil
	switch {
	case s.hasHistory(u, n):
		return Ready
	case isLacking && s.depth(u, n.From) >= h.lacksDepth, s.head(u) == 0 && u.report.fails(now):
		return Pruned
	case s.head(u) == 0:
		u.report.request(now)
	case h.isRunning:
	case isLacking:
		h.wanted = n.From
	default:
		h.wanted = s.head(u) / earliestPart
	}
	return Pending
}

// NoteHistory ends a Request for receipts. hasResponded is false if the request has failed, which may soon pass.
func (s *State) NoteHistory(now int64, r Request, hasReceipts, hasResponded bool) {
	u := s.upstream(r.Upstream)
	h, depth := &u.history, s.depth(u, r.Block)
	h.isRunning = false
	switch {
	case hasReceipts && r.Block <= s.head(u)/earliestPart:
		h.depth = unknown
	case hasReceipts:
		h.depth = max(h.depth, depth)
	case hasResponded:
		h.lacksDepth, h.lacksUntil = depth, now+minute
	default:
		h.lacksDepth, h.lacksUntil = depth, now+reportLasts
	}
}
