package metering

// Budgets and per_user count in the unit of the provider's first account. An attempt at an account with another
// unit is therefore followed by a second meter, which has the first account's tariff.

// ForCallers returns the meter whose prices budgets and end users pay.
func (m *Meter) ForCallers() *Meter {
	if m.hasSecond() {
		return m.second
	}
	return m
}

func (m *Meter) hasSecond() bool { return m.second != nil && m.second.tariff != nil }

func (m *Meter) estimateForCallers(q *Request) {
	if m.tariff.ForCallers != nil {
		m.startSecond().Estimate(m.tariff.ForCallers, q)
	}
}

func (m *Meter) startSecond() *Meter {
	if m.second == nil {
		m.second = new(Meter)
	}
	return m.second
}

func (m *Meter) resetSecond() {
	if m.hasSecond() {
		m.second.Reset()
	}
}
