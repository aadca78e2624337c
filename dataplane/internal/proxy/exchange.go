package proxy

import (
	"io"
	"net/netip"
	"time"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/dataplane/internal/breaker"
	"apiproxy.internal/dataplane/internal/cache/turn"
	"apiproxy.internal/dataplane/internal/http1"
	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/dataplane/internal/telemetry/record"
	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/dataplane/internal/upstream/retry"
)

// exchange is one request and its answer with all their state, in parts that are
// named after the stage that fills them. Pooled; its slices point into fasthttp's
// request or into its own buffers and are valid until the answer has been written.
type exchange struct {
	ctx        *fasthttp.RequestCtx
	snap       *snapshot.Snapshot
	plan       *snapshot.Plan // nil until routed
	now        int64          // the clock at admission
	inFlight   int64          // this request included
	background bool           // asks for the cache's sake; no client waits

	admitted
	destination
	charges
	bill bill
	lookup
	upload
	attempt
	recorded
	traced

	passing                       []http1.Field // see clientFields
	idBuf, head, scratch, bodyBuf []byte
	traceText                     [32]byte
}

// admitted is the head of the request.
type admitted struct {
	method    outcome.Method
	token     []byte // the method as it came
	path      []byte // with the prefix
	rest      []byte // what follows the prefix
	query     []byte
	fields    []http1.Field
	requestID []byte
	client    netip.Addr
}

// charges is what the limits have taken.
type charges struct {
	perIPRef  limit.Ref
	tookPerIP bool
	took      [outcome.LimitScopes]*snapshot.Limit // before the cache is asked; nil = nothing
	tight
	fair tight // what it was before the provider's limit and windows were asked

	admittedAt int64 // the clock when the last of the limits let it pass
	charged    bool  // the attempt to come is, to the provider's limit; see also bill
	budgeted   bool  // and to the retry budget, at budgetedAt
	budgetedAt int64
	retries    int
	left       snapshot.Tried // what is not tried again at once
}

// tight is the limit with the least room so far.
type tight struct {
	tightest    limit.Decision
	tightPolicy *limit.Policy // nil = no limit was asked
	room        int64         // for so many requests like this one
}

// lookup is the cache's part.
type lookup struct {
	turn   turn.Turn
	ended  uint64 // see coalesce.Group, when the cache was looked into
	waited int64  // the clock after waiting for the body or another request; 0 = did not
	claim  claim
	awaits bool // another node is asking the same
	// failure is the last one of that question that the nodes know of, see tier.Store.
	failure []byte
}

// upload is the body: whole in memory, or a stream with what was read of it already.
type upload struct {
	expectation
	source     clientBody
	body       []byte
	bodyStream io.Reader
	bodyLength int64 // as forward.Request has it
	bodyIn     int64 // bytes received from the client
	failedBody error // what went wrong while it was read
}

// attempt is the current one, with the answer.
type attempt struct {
	asked     destination
	deadline  time.Time // of all attempts, moved by what the client takes; zero = none
	conn      *upstream.Conn
	permit    breaker.Permit
	result    retry.Result
	exhausted bool // the node could not open a connection, for want of its own

	told     told // what the plan says of the answer
	response http1.Response
	answered bool // a complete response head is in response
	answer   http1.Body
	buffered bool // the answer is in memory, however it was framed
	flowing  flowingBody
	prefix   []byte  // of an answer that is streamed: what was read of it already
	stream   *stream // set while the answer is streamed
}

// recorded is what the record tells.
type recorded struct {
	status    int
	kind      outcome.ErrorType
	detail    string // what the caller is told, if the answer is ours
	refusedBy outcome.LimitScope
	attempts  int
	tried     []record.Attempt // those that are over
	upstream  int64            // nanoseconds spent in attempts
	bytesOut  int64
}

// maxReused bounds the buffers that a recycled exchange keeps, in bytes.
const maxReused = 128 << 10

func (x *exchange) begin(ctx *fasthttp.RequestCtx, snap *snapshot.Snapshot, now int64) {
	x.ctx, x.snap, x.now = ctx, snap, now
	x.bodyLength = noBody
	x.token = ctx.Method()
	x.method = outcome.ParseMethod(x.token)
	ctx.Response.Header.DisableNormalizing() // names go out as they came
}

// clear forgets the request and keeps the buffers. Zero values are written in place; any
// other value of a part would be made on the stack first, see TestStackOfAConnection.
func (x *exchange) clear() {
	clear(x.fields)
	fields, response, tried, verdicts := x.fields[:0], x.response, x.tried[:0], x.verdicts[:0]
	clear(x.passing[:cap(x.passing)])
	x.turn.Clear()
	x.ctx, x.snap, x.plan, x.now, x.inFlight, x.background = nil, nil, nil, 0, 0, false
	x.admitted = admitted{}
	x.destination = destination{}
	x.charges = charges{}
	x.bill.clear()
	x.ended, x.waited, x.claim, x.awaits, x.failure = 0, 0, claim{}, false, nil
	x.upload = upload{}
	x.attempt = attempt{}
	x.recorded = recorded{}
	x.traced = traced{}
	x.fields, x.response, x.tried, x.verdicts = fields, response, tried, verdicts
	x.passing, x.idBuf = x.passing[:0], x.idBuf[:0]
	x.head, x.scratch, x.bodyBuf = reuse(x.head), reuse(x.scratch), reuse(x.bodyBuf)
}

func reuse(b []byte) []byte {
	if cap(b) > maxReused {
		return nil
	}
	return b[:0]
}
