package chain

import (
	"time"

	"apiproxy.internal/dataplane/internal/protocol/jsonrpc"
	"apiproxy.internal/shared/wire"
)

// Forever is the lifetime of a result that stays until it is evicted.
const Forever = int64(365 * 24 * time.Hour)

// Kind says what the lifetime of a result depends on.
type Kind uint8

// The kinds. The zero value is that of a result which an earlier release has stored.
const (
	Unknown Kind = iota // latest_ttl
	Fixed               // cache_ttl
	Latest              // latest_ttl, while Anchor is the head
	Pinned              // while Anchor is the head, and confirmed
	Recent              // latest_ttl, or while Anchor is confirmed to be canonical
	Deep                // cache_ttl: it was far below the head
	Final               // Forever
)

// Stamp is stored with a result. It means the same on every node.
type Stamp struct {
	Kind   Kind
	Number uint64     // of the block that the result is about
	Anchor wire.Block // that block or a descendant; zero = none
}

// Stamp judges a result after Observe. It reports false if the result must not be stored.
func (c *Chain) Stamp(now int64, v View, upstream string, s jsonrpc.Subject, e jsonrpc.Evidence, pinned bool) (Stamp, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if until, lags := c.lagging[upstream]; lags && now < until {
		return Stamp{}, false
	}
	switch {
	case pinned:
		return Stamp{Kind: Pinned, Anchor: v.Head}, v.Head == c.head && v.forks == c.forks
	case s.IsHead && e.Number != 0:
		return Stamp{Kind: Latest, Anchor: c.head}, e.Number == c.head.Number
	case s.About == jsonrpc.Newest:
		unknown := c.unproven(upstream, 1) && now-c.headAt <= headHold // a failover target may be far behind
		return Stamp{Kind: Latest, Anchor: v.Head}, v.Head == c.head && v.ends == c.ends && !unknown
	case s.About == jsonrpc.Hashed && c.settings.EVM && e.Number != 0 && e.Number <= v.final:
		return Stamp{Kind: Final, Number: e.Number}, true
	case s.About == jsonrpc.Hashed && s.IsList && e.Number == 0:
		return Stamp{Kind: Recent}, true
	case s.About == jsonrpc.Hashed:
		return Stamp{Kind: Fixed}, true
	case s.IsList && c.isDeep(s.Number, nearHead) && c.unproven(upstream, s.Number): // it may be cut short
		return Stamp{}, false
	}
	return c.stampBlock(now, v, s, e)
}

// stampBlock judges a result by number or by transaction.
func (c *Chain) stampBlock(now int64, v View, s jsonrpc.Subject, e jsonrpc.Evidence) (Stamp, bool) {
	n := max(s.Number, e.Number)
	stamp := Stamp{Kind: Recent, Number: n}
	deep := c.isDeep(n, nearHead)
	if c.settings.EVM && c.polledAt == never && e.Hash != 0 { // a real block: finality will keep it
		c.needFinality(now)
	}
	switch {
	case s.About == jsonrpc.Mined && n == 0:
	case s.IsList && e.Number < n && !deep: // nothing proves that the backend had the last block
		if n > v.Head.Number {
			return Stamp{Kind: Latest, Number: n, Anchor: v.Head}, now-c.headAt > headHold && v.Head == c.head
		}
	case !c.settings.EVM || v.tip == 0:
		if deep {
			stamp.Kind = Deep
		}
	case n <= v.final && v.final != 0:
		stamp.Kind = Final
	case n <= v.tip && v.forks == c.forks:
		stamp.Anchor = c.anchor(n)
	}
	if e.Number == n && e.Hash != 0 && stamp.Anchor.Hash == 0 {
		stamp.Anchor = wire.Block{Number: n, Hash: e.Hash}
	}
	// During a reorganisation only its own hash tells which branch a result is of.
	return stamp, v.forks == c.forks || stamp.Kind != Recent || stamp.Anchor.Hash != 0
}

// Life is the verdict on a stored result.
type Life struct {
	Span     int64 // from when it was stored
	Ended    bool  // a newer block is known: it may only stand in for a provider that fails
	Replaced bool  // its block may be gone: it is not served at all
}

// Life judges a stored result. repeated counts the request towards what polls would save.
func (c *Chain) Life(now int64, s Stamp, stored int64, repeated bool) Life {
	c.mu.Lock()
	defer c.mu.Unlock()
	if stored < c.resetAt {
		return Life{Ended: true, Replaced: true}
	}
	ttl := c.settings.LatestTTL
	repeated = repeated && c.settings.EVM && now-stored >= ttl
	switch s.Kind {
	case Fixed:
		return Life{Span: c.settings.CacheTTL}
	case Latest, Pinned:
		if s.Anchor != c.head || stored < c.forkedAt || s.Kind == Latest && stored < c.endedAt {
			return Life{Ended: true}
		}
		if repeated && (s.Kind == Pinned || now-stored < slowBlock) {
			c.gainLatest(now)
		}
		if s.Kind == Latest {
			return Life{Span: ttl}
		}
		if s.Anchor != c.tip() {
			return Life{}
		}
		return Life{Span: max(c.confirmedAt+ttl-stored, 0)}
	case Final:
		if c.settings.EVM && (c.final == 0 || s.Number <= c.final) {
			return Life{Span: Forever}
		}
	case Recent, Deep:
		return c.blockLife(now, s, stored, repeated)
	}
	return Life{Span: ttl}
}

func (c *Chain) blockLife(now int64, s Stamp, stored int64, repeated bool) Life {
	span := c.settings.LatestTTL
	if s.Kind == Deep && (c.stated == 0 || c.isDeep(s.Number, nearHead/2)) { // unless that head proved wrong
		span = c.settings.CacheTTL
	}
	canonical := c.settings.EVM && s.Anchor.Hash != 0 && c.anchor(s.Anchor.Number) == s.Anchor
	if canonical && s.Anchor.Number <= c.final || c.settings.EVM && c.wasFinal(s.Number, stored) {
		return Life{Span: Forever}
	}
	if repeated && now-stored >= span {
		c.gainBlock(now, s.Number)
	}
	switch {
	case canonical && c.confirmedAt != never:
		span = max(span, c.confirmedAt+c.settings.LatestTTL-stored)
	case s.Kind == Recent && stored < c.forkedAt, c.conflicts(s.Anchor):
		return Life{Ended: true, Replaced: true}
	}
	return Life{Span: span}
}

// Adopt learns the head from a result that another node has just stored, since this node is about
// to pass it on.
func (c *Chain) Adopt(now int64, s Stamp, stored int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	newer := s.Anchor.Number > c.head.Number || s.Anchor.Number == c.head.Number && s.Anchor.Hash != 0 && c.head.Hash == 0
	if newer && now-stored < c.settings.LatestTTL && stored > c.forkedAt {
		c.sight(now, s.Anchor, false)
	}
}

// PinHeld reports whether a request that was pinned at v and sent at that instant asked for a head
// which was confirmed. One that has waited for quota may not have.
func (c *Chain) PinHeld(v View, sent int64) bool {
	now := c.View()
	return sent < v.PinUntil || now.Head == v.Head && sent < now.PinUntil
}

// PinFailed stops pinning until the next poll.
func (c *Chain) PinFailed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pinFailed = true
}
