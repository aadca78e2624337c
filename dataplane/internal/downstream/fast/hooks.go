package fast

import (
	"errors"
	"net"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/dataplane/internal/downstream"
)

// hooks are where fasthttp calls a handler outside of Serve.
type hooks struct{ downstream.Handler }

// Serve hands a request to h, or takes up the one that expect has left.
func Serve(ctx *fasthttp.RequestCtx, h downstream.Handler) {
	if ctx.Request.MayContinue() {
		if e, ok := ctx.UserValue(expectedKey).(*expected); ok && !e.taken {
			e.taken = true
			e.Serve()
			return
		}
	}
	h.Serve(Session(ctx))
}

// expect returns the status for a request that waits for "100 Continue".
func (p hooks) expect(ctx *fasthttp.RequestCtx) int {
	e := p.Expect(Session(ctx))
	if e == nil {
		return ctx.Response.StatusCode()
	}
	ctx.SetUserValue(expectedKey, &expected{Expected: e})
	return fasthttp.StatusContinue
}

const expectedKey = "expected"

// expected is closed by fasthttp when it forgets the request.
type expected struct {
	downstream.Expected
	taken bool
}

func (e *expected) Close() error {
	if !e.taken {
		e.taken = true
		e.Abandon()
	}
	return nil
}

// parseError answers a request that fasthttp could not read. That bypasses the
// handler, so it is fed into the same counters and the same log here.
func (p hooks) parseError(ctx *fasthttp.RequestCtx, err error) {
	if ctx.Response.StatusCode() != fasthttp.StatusOK {
		return // it was answered when its body did not come, see expected
	}
	r := downstream.Malformed
	var (
		small   *fasthttp.ErrSmallBuffer
		netFail net.Error
	)
	switch {
	case errors.As(err, &small):
		r = downstream.LongHead
		if downstream.LongLine(ctx.Conn(), readBuffer) {
			r = downstream.LongTarget
		}
	case errors.As(err, &netFail) && netFail.Timeout():
		r = downstream.TooSlow
	case errors.Is(err, fasthttp.ErrBodyTooLarge):
		r = downstream.LargeBody
	case downstream.SpeaksHTTP2(ctx.Conn()):
		r = downstream.HTTP2
		downstream.Linger(ctx.Conn()) // its frames are on their way
	}
	p.Reject(Session(ctx), r)
}
