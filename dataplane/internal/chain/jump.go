package chain

// DoubtHeads follows a jump of the time of day, during which any chain may have grown.
func (s *Set) DoubtHeads(now int64) { s.each(func(c *Chain) { c.assumeNewHead(now) }) }
