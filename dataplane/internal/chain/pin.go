package chain

// maxPinPause bounds how long "latest" is sent as it came after pinned calls have failed.
const maxPinPause = 10 * minute

// MayPin reports whether a call that is sent at now may have v.Pin in place of "latest".
func (v View) MayPin(now int64) bool { return v.pinAfter <= now && now < v.PinUntil }

// canPin reports whether the polled head can be requested by hash once any pause is over. A call at
// "latest" during the pause may have seen a newer block, unless a later poll or the slot rules that out.
// Waiting for a poll on a chain with slots would try only new blocks, which a lagging backend always lacks.
func (c *Chain) canPin() bool {
	return c.polledHash != "" && max(c.polledAt, c.slotEnd(c.head)) >= c.pinAfter
}

// PinWorked notes that the upstream has served a call by hash.
func (c *Chain) PinWorked() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pinPause = 0
}

// PausePinning follows a failed pin. The first pause is empty, so pinning resumes as soon as canPin
// allows. Further failures in a row pause for an interval and then twice as long each time, because an
// upstream without EIP-1898 makes the node pay twice for every pinned call.
func (c *Chain) PausePinning(now int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.canPin() || now < c.pinAfter { // The call was sent before the present pause.
		return
	}
	c.pinAfter = now + 1 + c.pinPause
	c.pinPause = min(max(2*c.pinPause, c.interval()), maxPinPause)
}

// unpinnedReads has the times at which reads of state were last sent with "latest".
type unpinnedReads struct {
	sentAt int64
	// droppedSentAt is that of a read whose result is not cached, because the known head has changed.
	droppedSentAt int64
}

// noteUnpinned follows the response to such a read, which was sent at v.
func (c *Chain) noteUnpinned(v View) {
	c.unpinned.sentAt = max(c.unpinned.sentAt, v.Sent)
	if c.head != v.Head {
		c.unpinned.droppedSentAt = max(c.unpinned.droppedSentAt, v.Sent)
	}
}

// pinMayGoBack reports whether a caller may already have newer state than the polled head would give.
func (c *Chain) pinMayGoBack() bool {
	return c.unpinned.droppedSentAt > max(c.polledAt, c.slotEnd(c.head), 0)
}
