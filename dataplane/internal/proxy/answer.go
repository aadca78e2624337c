package proxy

import (
	"bytes"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/dataplane/internal/http1"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/upstream/forward"
)

// answer writes what the last attempt came to.
func (p *Proxy) answer(x *exchange) {
	x.destination = x.asked // whatever was chosen since
	x.relinkBody()
	if p.settleCache(x) {
		return
	}
	switch {
	case x.failedBody == errUnpaid:
		p.dropConn(x)
		p.refuseUnpaid(x, true)
	case x.failedBody != nil:
		p.dropConn(x)
		p.refuse(x, bodyRefusal(x.failedBody))
	case x.exhausted:
		p.dropConn(x)
		p.refuse(x, refusalShort)
	case !x.answered:
		p.dropConn(x)
		p.refuse(x, p.unanswered(x.result.Outcome))
	case x.isForQuota():
		p.refuseForAccount(x)
	default:
		p.passOn(x)
	}
}

// unanswered is the refusal for an upstream that gave no usable answer.
func (p *Proxy) unanswered(o outcome.AttemptOutcome) refusal {
	switch {
	case o == outcome.AttemptCanceled && p.isCutOff():
		return refusalStopped
	case o == outcome.AttemptCanceled:
		return refusalLeft
	}
	r := refusal{status: fasthttp.StatusBadGateway, kind: kindOf[o], detail: "the provider gave no usable answer"}
	if o == outcome.AttemptTimeout {
		r.status, r.detail = fasthttp.StatusGatewayTimeout, "the provider did not answer in time"
	}
	return r
}

// passOn hands the upstream's answer to the client.
func (p *Proxy) passOn(x *exchange) {
	x.passStatus(x.response.Status)
	x.writeFields(x.status, x.clientFields(), everyField)
	p.ownHeaders(x)
	p.passHint(x)
	switch {
	case x.response.Body == http1.NoBody:
		x.ctx.Response.ResetBody() // an earlier attempt may have left one
		p.dropConn(x)
	case x.mustStream():
		p.startStream(x)
	default:
		if x.mayHaveLinks() {
			x.ctx.Response.SwapBody(x.absoluteLinks(x.ctx.Response.SwapBody(nil)))
		}
		x.bytesOut = int64(len(x.ctx.Response.Body()))
		p.dropConn(x)
	}
}

func (x *exchange) passStatus(status int) {
	x.status = status
	switch {
	case status >= 500:
		x.kind = outcome.Upstream5xx
	case status >= 400:
		x.kind = outcome.Upstream4xx
	}
	x.ctx.SetStatusCode(status)
}

// clientFields are the answer's fields as they go to a client, and into the cache.
func (x *exchange) clientFields() []http1.Field {
	if len(x.passing) > 0 {
		return x.passing
	}
	fields := x.response.Fields
	named := forward.NamesFields(fields)
	for _, f := range fields {
		if http1.EqualFold(f.Name, "content-length") && x.response.Body == http1.NoBody {
			x.passing = append(x.passing, f) // of the body that HEAD or 304 leaves out
			continue
		}
		if !x.plan.AnswerFields.Passes(f.Name) || named && forward.IsNamed(fields, f.Name) {
			continue
		}
		if x.snap.Secrets.Leaks(f.Name) {
			continue
		}
		value := x.relinkField(f)
		if x.snap.Secrets.Leaks(value) {
			value = x.snap.Secrets.Hide(value)
		}
		x.passing = append(x.passing, http1.Field{Name: f.Name, Value: value})
	}
	return x.passing
}

// routed is the provider's prefix as the client wrote it, without a slash at the end.
func (x *exchange) routed() []byte {
	return bytes.TrimSuffix(x.path[:len(x.path)-len(x.rest)], []byte{'/'})
}
