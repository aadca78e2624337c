package chain

// A used nonce proves a block without naming it. So a spare can have the highest known block and still lack
// that of the nonce, until the upstream that has shown the nonce reports its head.

// HasUnnumberedNonce reports whether a caller may know, from another upstream than this one, of a mined
// transaction in a block above the known head.
func HasUnnumberedNonce(c *Chain, now int64, name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for other, shownAt := range c.unnumbered {
		if other != name && now-shownAt < formerHeadTimeout {
			return true
		}
	}
	return false
}

// noteOwnNonce follows a risen or first nonce in a response to this node. It returns the upstream's name for the
// news, which other nodes need only to judge a spare.
func (c *Chain) noteOwnNonce(now int64, upstream string) string {
	if len(c.settings.Upstreams) == 0 {
		return ""
	}
	c.unnumbered[upstream] = now
	return upstream
}

// numberNonces follows an upstream's head, which includes the nonces that it had shown when the request was sent.
func (c *Chain) numberNonces(sent int64, name string) {
	for other, shownAt := range c.unnumbered {
		isSame := other == name || (other == "" && !c.isSpare(name))
		if isSame && shownAt <= sent {
			delete(c.unnumbered, other)
		}
	}
}
