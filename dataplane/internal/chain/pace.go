package chain

// IsFast reports whether the heads of the last minute show that blocks come more often than every latest_ttl.
func (c *Chain) IsFast() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	wholeBlocks := int64(c.reportedHead) - int64(c.lowestReported) - 1 // Two heads in a row can be seen at any distance.
	return wholeBlocks > 0 && (c.reportedHeadAt-c.lowestReportedAt)/wholeBlocks < c.settings.LatestTTL
}
