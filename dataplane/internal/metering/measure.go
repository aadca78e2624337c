package metering

import (
	"slices"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/metering/price"
	"apiproxy.internal/shared/config"
)

// measuring is the part of a Meter that prices an attempt by its bodies.
type measuring struct {
	gauge    *price.Gauge // kept for the next attempt
	gauges   bool         // it is in use
	readable bool         // the response body is not compressed
	complete bool
	// Estimated says, after Due, that the response has not stated what it costs.
	Estimated bool
}

func (m *Meter) beginGauge(q *Request) {
	if m.gauge == nil {
		m.gauge = new(price.Gauge)
	}
	m.gauges = true
	m.gauge.Begin(m.pricing, isMedium(q.Fields))
}

// mediumTypes are the beginnings of the content types of bodies that are not text.
var mediumTypes = []string{"multipart/", "image/", "audio/", "video/", "application/octet-stream", "application/pdf", "application/zip"}

func isMedium(fields []http1.Field) bool {
	contentType, _ := http1.Get(fields, "content-type")
	return slices.ContainsFunc(mediumTypes, func(prefix string) bool {
		return len(contentType) >= len(prefix) && http1.EqualFold(contentType[:len(prefix)], prefix)
	})
}

// gaugeSent is Sent for a body that may change the rule, and so lower the price too.
func (m *Meter) gaugeSent(piece []byte) {
	m.Price, m.Parts = price.Prices{}, price.Parts{}
	m.add(m.gauge.Sent(piece))
	if m.called != (price.Prices{}) { // Earlier pieces had calls.
		m.raise(m.called, price.NoRule)
	}
}

// Measures reports whether the cost depends on the whole response body.
func (m *Meter) Measures() bool { return m.measuresOwn() || (m.hasSecond() && m.second.measuresOwn()) }

func (m *Meter) measuresOwn() bool { return m.gauges && m.gauge.Measures() }

// Least is the part of the price in a window that is no estimate.
func (m *Meter) Least(window int) config.Units {
	if m.gauges {
		return max(m.gauge.Fixed()[window], m.called[window])
	}
	return m.Price[window]
}

func (m *Meter) gaugeResponse(r *http1.Response, body []byte, whole bool) {
	coding, coded := http1.Get(r.Fields, "content-encoding")
	m.readable, m.complete = !coded || http1.EqualFold(coding, "identity"), whole
	m.gauge.Respond(http1.IsEventStream(r.Fields), isMedium(r.Fields))
	if whole && m.readable {
		m.gauge.Received(body)
	}
}

// Streamed takes the response body in pieces, from its beginning, if Received did not have all of it.
func (m *Meter) Streamed(piece []byte, last bool) {
	m.complete = last
	if m.readable && m.measuresOwn() {
		m.gauge.Received(piece)
	}
	if m.hasSecond() && m.second.Measures() {
		m.second.Streamed(piece, last)
	}
}

// measured is the price by the bodies. A request that was cut off is not executed.
func (m *Meter) measured(cut bool) (p price.Prices) {
	if m.response.Status == 0 {
		m.gauge.Respond(false, false)
	}
	p, m.Estimated = m.gauge.Due(m.response.Status != 0 && m.complete, cut || m.response.Status >= 300)
	return p
}

// ForgetRequest drops the reference to the request body, which Interpret has compared.
func (m *Meter) ForgetRequest() { m.response.Asked.Body = nil }
