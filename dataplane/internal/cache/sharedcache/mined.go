package sharedcache

import (
	"encoding/binary"

	"apiproxy.internal/shared/wire"
)

// minedBlock is the payload of kindMined.
type minedBlock struct {
	Chain uint64
	Block wire.Block
}

// AnnounceMined tells the other nodes of a mined transaction, and waits for them as AwaitChanges does.
func (c *Cache) AnnounceMined(chain uint64, block wire.Block) {
	payload, _ := binary.Append(nil, binary.BigEndian, minedBlock{chain, block}) // Its size is fixed.
	j := job{message: c.message(kindMined, payload), announced: make(chan struct{})}
	if c.isUp(c.options.Clock()) && c.enqueue(j) {
		c.awaitPeers(j.announced)
	}
}

func (c *Cache) receiveMined(payload []byte) {
	var m minedBlock
	if _, err := binary.Decode(payload, binary.BigEndian, &m); err == nil && c.options.Mined != nil {
		c.options.Mined(m.Chain, m.Block)
	}
}
