package node

import (
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/dataplane/internal/upstream/breaker"
	"apiproxy.internal/dataplane/node/internal/disk"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// Status is the node's own view: that of a cluster of one or, while no leader is
// heard, with the nodes that it hears.
func (n *Node) Status() status.Document {
	pub, now := n.inForce(), n.clock()
	self := status.Node{
		ID:          n.id,
		Incarnation: n.incarnation,
		State:       status.Live,
		Address:     n.advertised(),
		Version:     n.options.Version,
		Revision:    pub.Document.Revision,
	}
	if n.isLeaving() {
		self.State = status.Draining
	}
	stats := n.stats()
	c := status.Cluster{
		Now:      time.Now().UTC(),
		Config:   status.Config{Revision: pub.Document.Revision, UpdatedAt: pub.at.UTC(), Author: pub.author},
		Document: pub.Document,
		Members:  append(n.peers(), status.Member{Node: self, Stats: stats}),
		Refusals: stats.Refusals,
		Breakers: make(map[string]status.Breaker, len(pub.Plans)),
		Limits:   make(map[string]status.Tokens, len(pub.Limits)),
		Closed:   make(map[string]wire.StoredClosure),

		NotPermitted: pub.NotPermitted(),
	}
	for _, closed := range n.state.Closures().All(now) {
		c.Closed[closed.Name] = disk.Dated(closed, c.Now)
	}
	for key, id := range pub.SecretIDs() {
		if by, disabled := c.Closed[wire.SecretClosure(id)]; disabled {
			c.Closed[key] = by
		}
	}
	windows := n.windows(pub.Snapshot, c.Now)
	for _, name := range n.usage.UnknownTotals(pub.Document) {
		c.Closed[name] = wire.StoredClosure{Closure: wire.Closure{Name: name, Reason: "total_unknown", Message: disk.TotalUnknown}, Until: windows[name].End}
	}
	c.Window = func(w config.Window) (period.Status, bool) {
		s, known := windows[w.Name]
		return s, known
	}
	for _, l := range pub.Limits {
		c.Limits[l.Name] = status.Tokens{Available: l.Peek(now).Remaining}
	}
	for _, p := range pub.Plans {
		c.Breakers[p.Name] = n.breakerStatus(p.Breaker.Stats(now))
		for _, a := range p.Accounts {
			c.Breakers[a.Server.Name] = n.breakerStatus(a.Server.Breaker.Stats(now))
		}
	}
	doc := status.Summarize(c)
	// This node comes first, where programs find it that know only lists of one node.
	i := slices.IndexFunc(doc.Nodes, func(listed status.Node) bool { return listed.ID == self.ID })
	doc.Nodes = slices.Concat(doc.Nodes[i:i+1], doc.Nodes[:i], doc.Nodes[i+1:])
	if problem := n.fileProblem.Load(); problem != nil {
		doc.Config.FileProblem = *problem
	}
	if n.cluster != nil {
		doc.WriteDelayMS = n.cluster.writeDelayMS(now)
	}
	doc.RestoredAt = n.usage.RestoredAt()
	doc.Problems = doc.FindProblems()
	doc.Advice = append(doc.Advice, status.CertificateAdvice(c.Now, n.id, n.certificates.Expiry(pub.clientCertificates))...)
	return doc
}

// windows is what this node knows of the windows of accounts and budgets, by name.
func (n *Node) windows(snap *snapshot.Snapshot, now time.Time) map[string]period.Status {
	all := n.usage.Periods()
	add := func(windows []*admission.Window) {
		for _, w := range windows {
			if _, known := all[w.Name]; !known {
				all[w.Name] = partStatus(w, now, n.clock(), n.state.AssumedTaken(n.clock(), w.Window))
			}
		}
	}
	for _, p := range snap.Plans {
		for _, a := range p.Accounts {
			add(a.Windows)
		}
	}
	for _, c := range snap.Callers {
		for _, windows := range c.Budgets {
			add(windows)
		}
	}
	return all
}

// partStatus is what the part of this node says of a window. assumed is what a bucket lacks only
// because the node has crashed.
func partStatus(w *admission.Window, now time.Time, clock, assumed int64) period.Status {
	part, limit := w.Part.Status(clock), int64(w.Limit)
	s := period.Status{Limit: limit, Unspent: part.Level, Foreign: part.Foreign}
	switch {
	case w.Kind == config.Bucket:
		full := int64(w.Most)
		used := full - part.Level - assumed
		if l := w.Part.Lease(); l != nil { // the node knows of its own share only
			const thousandth = quota.Token / int64(config.Unit)
			share := l.Status(clock)
			full = share.Held.Capacity / thousandth
			used = min(full-part.Level, share.Admitted/thousandth)
		}
		if used > 0 && full > 0 {
			s.Used = int64(float64(limit) * float64(used) / float64(full))
		}
	case part.Number != 0: // the leader has told of it
		s.Used, s.Unspent = max(limit-part.Rest-part.Level-part.Estimates-part.Unsettled, 0), part.Level+part.Estimates
		s.Unaccounted = part.Unsettled
		s.Unavailable = part.Unsettled
		s.End = now.Add(time.Duration(part.Left)).Round(time.Second)
	}
	return s
}

func (n *Node) breakerStatus(b breaker.Stats) status.Breaker {
	s := status.Breaker{State: b.State.String(), Failures: b.Failures}
	at := func(ns int64) *time.Time {
		t := n.started.Add(time.Duration(ns)).UTC()
		return &t
	}
	if b.State != outcome.Closed {
		s.OpenedAt = at(b.OpenedAt)
	}
	if b.State == outcome.Open && b.RetryAt != 0 {
		s.RetryAt = at(b.RetryAt)
	}
	if f := b.Forced; f != nil {
		s.Forced = &status.Forced{State: f.State, Reason: f.Reason, Author: f.Author, Until: f.Until}
	}
	return s
}
