package chain

// generationSize holds the transactions of 20 blocks of Ethereum.
const generationSize = 4096

// recentMap keeps the keys that were set lately. When the newer generation is full, the older one is forgotten.
type recentMap struct{ newer, older map[uint64]uint64 }

func (m *recentMap) set(key, value uint64) {
	if m.newer == nil || len(m.newer) == generationSize {
		m.older = m.newer
		m.newer = make(map[uint64]uint64)
	}
	m.newer[key] = value
}

func (m *recentMap) get(key uint64) (value uint64, found bool) {
	value, found = m.newer[key]
	if !found {
		value, found = m.older[key]
	}
	return value, found
}
