package items

import "sync"

// Capacity is the evidence of how many ids a provider reads. An id that is missing from the response
// to a longer list may have been cut. The zero value is ready, and safe for concurrent use.
type Capacity struct {
	mu      sync.Mutex
	largest int // the most items in one response
}

// Observe notes the items of one response.
func (c *Capacity) Observe(all []Item) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.largest = max(c.largest, Returned(all))
}

// Covers reports whether the provider is known to read all of a list of that length.
func (c *Capacity) Covers(length int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return length <= max(c.largest, 1)
}

// Trim returns the candidates that the provider is known to read besides so many own ids.
func (c *Capacity) Trim(candidates []string, own int) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return candidates[:min(max(c.largest-own, 0), len(candidates))]
}

// Returned counts the items that are not absent.
func Returned(all []Item) (count int) {
	for _, item := range all {
		if len(item.Value) > 0 {
			count++
		}
	}
	return count
}
