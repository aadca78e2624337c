package proxy

import (
	"errors"
	"net"
	"time"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/dataplane/internal/downstream"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/telemetry/metrics"
	"apiproxy.internal/dataplane/internal/telemetry/record"
	"apiproxy.internal/shared/config"
)

// record turns the finished exchange into one observation and one log line; the
// only place that sees both.
func (p *Proxy) record(x *exchange) {
	latency := time.Duration(p.Clock() - x.now)
	counters := p.none
	if x.plan != nil {
		counters = x.plan.Metrics
	}
	counters.Observe(metrics.Observation{
		Method:  x.method,
		Status:  x.status,
		Latency: latency,
		Error:   x.kind,
		Limit:   x.refusedBy,
		Passed:  x.tookFairness(),

		Forwarded: x.attempts > 0,

		Cache:    x.cacheMetric(),
		Degraded: x.degradedMetric(),

		Trace: x.exemplar(),
	})
	entry := &record.Entry{
		Time:            time.Unix(0, p.Epoch+x.now),
		RequestID:       x.requestID,
		TraceID:         x.traceID(),
		Node:            p.NodeID,
		Provider:        x.provider(),
		Method:          x.hide(x.token),
		Path:            x.hide(x.path),
		Status:          x.status,
		Latency:         latency,
		UpstreamLatency: time.Duration(x.upstream),
		BytesIn:         x.bodyIn,
		BytesOut:        x.bytesOut,
		Client:          x.client,
		UserAgent:       x.hide(x.userAgent()),
		Cache:           x.cacheWord(),
		Degraded:        x.turn.Status.Step.Degraded(),
		Attempts:        x.attempts,
		Limit:           x.refusedBy,
		Error:           x.kind,
	}
	if x.account != nil {
		entry.Account, entry.Units = x.account.Name, int64(x.bill.charged)
		if x.attempts > 0 {
			entry.Key = x.key.Name
		}
		saved, refused := x.saved(), config.Units(0)
		if x.refusedBy == outcome.Window {
			refused = x.bill.price[0]
		}
		x.account.Units.Save(int64(saved))
		x.account.Tally.Close(&x.bill.parts, refused, saved)
	}
	x.scratch = record.Append(x.scratch[:0], entry)
	p.AccessLog(x.scratch)
	if x.span.Sampled {
		p.trace(x, entry)
	}
	if p.recent.Wants(x.kind, x.now) {
		p.recent.Add(x.kind, p.explain(x, entry))
	}
}

// tellAttempt is the record of the attempt that is just over.
func (x *exchange) tellAttempt(begin, end int64) record.Attempt {
	a := record.Attempt{Begin: begin, End: end, Server: x.server.Name, Outcome: x.result.Outcome}
	if x.answered {
		a.Status = x.response.Status
	}
	if x.account != nil {
		a.Account, a.Key = x.account.Name, x.key.Name
	}
	return a
}

// hide keeps our keys out of the log, should the caller have put one into the text.
func (x *exchange) hide(text []byte) []byte {
	if x.snap == nil {
		return text
	}
	return x.snap.Secrets.Hide(text)
}

// parseError answers a request that fasthttp could not read. That bypasses the
// handler, so it is fed into the same counters and the same log here.
func (p *Proxy) parseError(ctx *fasthttp.RequestCtx, err error) {
	if ctx.Response.StatusCode() != fasthttp.StatusOK {
		return // it was answered when its body did not come, see expected
	}
	x := p.begin(ctx)
	x.requestID = appendNewID(x.idBuf[:0])
	x.idBuf = x.requestID
	x.client = peerAddr(ctx.RemoteAddr())
	x.token, x.method = nil, outcome.MethodOther // fasthttp says GET for what it could not read
	r := refusalBadRequest
	var (
		small   *fasthttp.ErrSmallBuffer
		netFail net.Error
	)
	switch {
	case errors.As(err, &small):
		r = refusalLongHead
		if downstream.LongLine(ctx.Conn(), readBuffer) {
			r = refusalLongTarget
		}
	case errors.As(err, &netFail) && netFail.Timeout():
		r = refusalSlowBody
	case errors.Is(err, fasthttp.ErrBodyTooLarge):
		r = refusalLargeBody
	case downstream.SpeaksHTTP2(ctx.Conn()):
		r = refusalHTTP2
		downstream.Linger(ctx.Conn()) // its frames are on their way
	}
	p.refuse(x, r)
	p.finish(x)
}

// RecordRefused records a connection that got the answer 503, with that request
// id, before a request was read from it.
func (p *Proxy) RecordRefused(peer net.Addr, requestID string) {
	x := p.exchanges.Get().(*exchange)
	p.inFlight.Add(1) // finish takes it back
	x.now, x.client = p.Clock(), peerAddr(peer)
	x.idBuf = append(x.idBuf[:0], requestID...)
	x.requestID = x.idBuf
	x.status, x.kind = refusalOverload.status, refusalOverload.kind
	p.finish(x)
}

// kindOf maps how the last attempt ended to the word for the answer.
var kindOf = [outcome.AttemptOutcomes]outcome.ErrorType{
	outcome.AttemptStatus5xx:         outcome.Upstream5xx,
	outcome.AttemptTimeout:           outcome.Timeout,
	outcome.AttemptConnectionRefused: outcome.ConnectionRefused,
	outcome.AttemptConnectFailure:    outcome.ConnectFailure,
	outcome.AttemptSSLError:          outcome.SSLError,
	outcome.AttemptConnectionBroken:  outcome.ConnectionBroken,
	outcome.AttemptCanceled:          outcome.ClientGone,
}
