package sharedcache

import (
	"encoding/json"

	"apiproxy.internal/shared/wire"
)

// Announce gives the other nodes news of a chain, and waits for them as AwaitChanges does. The leader
// relays the same news, but nobody confirms that.
func (c *Cache) Announce(news []wire.ChainNews) {
	payload, _ := json.Marshal(news) // It has only numbers and strings.
	j := job{message: c.message(kindChain, payload), announced: make(chan struct{})}
	if c.isUp(c.options.Clock()) && c.enqueue(j) {
		c.awaitPeers(j.announced)
	}
}

func (c *Cache) receiveChain(payload []byte) {
	var news []wire.ChainNews
	if json.Unmarshal(payload, &news) == nil && c.options.HearChain != nil {
		c.options.HearChain(news)
	}
}
