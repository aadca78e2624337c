package broker

import (
	"errors"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

var errNoMemoryStore = errors.New("the external NATS needs JetStream with a max_memory_store of at least 128MB, and sync_interval: always; " +
	"in its Helm chart, set config.jetstream: {enabled: true, memoryStore: {enabled: true}, merge: {sync_interval: always}}")

// lacksMemory reports whether an external NATS has refused a stream in memory for lack of room.
func (b *Broker) lacksMemory(err error) bool {
	return b.server == nil && (hasCode(err, codeMemoryLimit) || (hasCode(err, codeNoPeers) && strings.Contains(err.Error(), "insufficient storage")))
}

// lacksJetStream reports whether a request has failed because an external NATS runs without JetStream.
func (b *Broker) lacksJetStream(err error) bool {
	enabled, _ := b.conn().ConnectedServerJetStream()
	return b.server == nil && !enabled && (errors.Is(err, nats.ErrNoResponders) || errors.Is(err, jetstream.ErrJetStreamNotEnabled))
}
