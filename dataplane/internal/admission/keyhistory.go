package admission

import (
	"sync/atomic"
	"time"

	"apiproxy.internal/dataplane/internal/protocol"
	"apiproxy.internal/dataplane/internal/protocol/signal"
	"apiproxy.internal/dataplane/internal/telemetry/latest"
	"apiproxy.internal/shared/wire"
)

// KeyHistory is how a provider has responded to a secret. It is only shown: no request depends on it.
type KeyHistory struct {
	accepted atomic.Int64
	rejected latest.Times
}

// Report is the history as the leader gets it.
func (h *KeyHistory) Report(name, fingerprint string) wire.KeyHistory {
	accepted := h.accepted.Load()
	return wire.KeyHistory{Name: name, Fingerprint: fingerprint, AcceptedAt: accepted, RejectedAt: h.rejected.After(accepted)}
}

// remember takes in a response whose signals have been interpreted.
func (k *Key) remember(m *protocol.Meter, status int) {
	switch {
	case k == nil || k.History == nil || m.Part:
	case m.Means == signal.BadKey, m.Means == 0 && (status == 401 || status == 403):
		k.History.rejected.Add(time.Now().UnixMicro())
	case status < 400 && !m.Failed() && !m.Means.Refused():
		k.History.accepted.Store(time.Now().UnixMicro())
	}
}
