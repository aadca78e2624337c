package admission

import (
	"hash/crc32"
	"sync/atomic"

	"apiproxy.internal/dataplane/internal/metering/price"
)

// PacedHits remembers which cache keys were recently served by pacing. Without pacing, a key would cost one request
// per lifetime, however often it is requested, so only one hit in each lifetime is a saving.
//
// Keys that share a slot displace each other and count too often. That only makes pacing more cautious.
type PacedHits struct{ slots [1024]atomic.Uint64 }

// isFirst notes a hit, and reports whether it is the key's first one in the present span of that lifetime.
func (h *PacedHits) isFirst(now int64, key []byte, lifetime int64) bool {
	hash := crc32.ChecksumIEEE(key)
	mark := uint64(hash)<<32 | uint64(uint32(now/max(lifetime, 1)))
	return h.slots[int(hash%uint32(len(h.slots)))].Swap(mark) != mark
}

// CountPacedHit tells the paced windows what a paced response has saved. prices are the request's prices at the
// account priced. The request might have gone to any other account too, at a price that is taken to be the usual one.
func (p *Provider) CountPacedHit(now int64, key []byte, lifetime int64, priced *Account, prices *price.Prices) {
	if p.PacedHits == nil || !p.PacedHits.isFirst(now, key, lifetime) {
		return
	}
	for _, a := range p.Accounts {
		for i, w := range a.Windows {
			switch {
			case !w.Paced:
			case a == priced:
				w.Part.Save(int64(prices[i]))
			default:
				w.Part.Save(int64(w.Usual))
			}
		}
	}
}
