package metering

import (
	"apiproxy.internal/shared/config"
)

// Pushed prices the messages that a provider sends on a WebSocket without being called.
type Pushed struct {
	config.Pushed
	Rule    int                     // under which usage counts them
	Windows [config.MaxWindows]bool // that they are charged to
	// ForCallers is their price for budgets. It is set if Tariff.ForCallers is.
	ForCallers *Pushed
}

const kilobyte = 1000

var noRequest Request

// Push prices a pushed message of so many bytes, in place of Estimate.
func (m *Meter) Push(t *Tariff, p *Pushed, size int) {
	m.Reset()
	m.tariff, m.request = t, &noRequest
	cost := p.PerMessage + p.PerByte*config.Units(size)
	cost += (p.PerKilobyte*config.Units(size) + kilobyte - 1) / kilobyte // Rounding up leaves no message free.
	for i, charged := range p.Windows {
		if charged {
			m.Price[i] = cost
		}
	}
	m.Parts.Add(cost, p.Rule)
	if p.ForCallers != nil {
		m.startSecond().Push(t.ForCallers, p.ForCallers, size)
	}
}

// MakeFree makes an estimated attempt free: providers bill what passes on a socket, not its handshake.
func (m *Meter) MakeFree() {
	tariff, request := m.tariff, m.request
	m.Reset()
	m.tariff, m.request = tariff, request
}
