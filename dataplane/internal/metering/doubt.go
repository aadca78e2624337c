package metering

import (
	"bytes"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/metering/signal"
	"apiproxy.internal/dataplane/internal/outcome"
)

// Some errors look the same in an outage and when one request is at fault. Retries would pay for them
// twice, and an open breaker would let one caller stop all others. So they get only the remedy that is
// harmless if the guess is wrong: a read goes to a spare, whose result alone can replace the error.

// Doubt is the kind of such an error.
type Doubt uint8

// These are the doubts.
const (
	NoDoubt       Doubt = iota
	ServerError         // a failure that is not retried, such as 500
	InternalError       // JSON-RPC's -32603 for each call, which some nodes also send for a call's own error
	BlockPage           // a 403 page from a firewall, which may block this node or this request
	Unavailable         // a signal says pending, but the status is that of an outage
)

var doubtNames = [...]string{
	ServerError: "server_error", InternalError: "internal_error", BlockPage: "block_page", Unavailable: "unavailable",
}

// Ambiguity names a doubtful error, or a page in place of a result. It is empty for any other response.
func (m *Meter) Ambiguity() string {
	if m.Garbled && m.isPage() {
		return "page"
	}
	return doubtNames[m.Doubt]
}

// findDoubt follows the signals, which know better.
func (m *Meter) findDoubt() Doubt {
	a := &m.response
	status := outcome.StatusOf(a.Status)
	switch {
	case m.Means == signal.Pending && status.Failure:
		return Unavailable
	case m.Means != signal.None && m.Means != signal.CallError:
	case m.request.Calls && (a.Status == 200 || a.Status == 500) && signal.IsInternalError(a):
		return InternalError
	case m.Means == signal.CallError:
	case status.Failure && !status.Retry:
		return ServerError
	case a.Status == 403 && m.isPage():
		return BlockPage
	}
	return NoDoubt
}

// judgePage handles a page that poses as a result, or as a promise of one. judgeCall does that for calls.
func (m *Meter) judgePage() {
	posesAsResult := m.Means == signal.None && m.response.Status == 200 && !m.request.Calls
	if (posesAsResult || m.Means == signal.Pending) && m.isPage() {
		m.Means, m.Hint, m.Garbled = signal.Failure, "", true
	}
}

// mayBePage reports whether a response is labelled as a page, although the API sends none.
func (m *Meter) mayBePage(fields []http1.Field) bool {
	return (m.request.NoHTML || m.request.Calls) && !m.request.Preflight && HasPageType(fields)
}

// isPage believes the label only if the body agrees, or is too large to be read.
func (m *Meter) isPage() bool {
	return m.mayBePage(m.response.Fields) && signal.MayBePage(&m.response, m.whole)
}

// HasPageType reports whether a response's media type is HTML.
func HasPageType(fields []http1.Field) bool {
	kind, _ := http1.Get(fields, "content-type")
	return bytes.HasPrefix(kind, []byte("text/html"))
}
