package broker

import (
	"errors"
	"strings"
)

var errNoMemoryStore = errors.New("the JetStream of the external NATS has no memory store, or too small a one, for the leader's lock, gossip and the shared cache; " +
	"set max_memory_store to at least 128MB (in the Helm chart: config.jetstream.memoryStore.enabled: true), and set sync_interval: always")

// codeNoMemory is JetStream's "insufficient memory resources available".
const codeNoMemory = 10028

// lacksMemory reports whether an external NATS has refused a stream in memory for lack of room.
func (b *Broker) lacksMemory(err error) bool {
	return b.server == nil && (hasCode(err, codeNoMemory) || hasCode(err, codeNoPeers) && strings.Contains(err.Error(), "insufficient storage"))
}
