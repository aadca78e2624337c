package chain

// generationSize holds the transactions of 20 blocks of Ethereum.
const generationSize = 4096

// recent keeps the keys that were set lately. When the newer generation is full, the older one is forgotten.
type recent[K comparable, V any] struct{ newer, older map[K]V }

type recentMap = recent[uint64, uint64]

func (m *recent[K, V]) set(key K, value V) {
	if m.newer == nil || len(m.newer) == generationSize {
		m.older = m.newer
		m.newer = make(map[K]V)
	}
	m.newer[key] = value
}

func (m *recent[K, V]) get(key K) (value V, found bool) {
	value, found = m.newer[key]
	if !found {
		value, found = m.older[key]
	}
	return value, found
}
