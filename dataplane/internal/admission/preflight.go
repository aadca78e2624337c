package admission

import "apiproxy.internal/dataplane/internal/metering"

// routePreflight chooses the upstream of a CORS preflight, and the key for its URL. The reservation
// gets no account, so no window is charged and the response changes nothing about one.
func (t *Ticket) routePreflight(now int64, r *Reservation, p *Provider, q *metering.Request) Verdict {
	r.Meter.Estimate(&p.Tariff, q)
	if p.Accounts == nil {
		return Granted
	}
	for _, anyServer := range []bool{false, true} {
		tried := t.search.tried
		account, key := p.Pick(now, &tried, anyServer)
		if account != nil {
			r.Destination = Destination{Server: account.Server, Key: key}
			return Granted
		}
	}
	r.Destination = p.First()
	t.Refusal.Cause = NoAccount
	return Refused
}
