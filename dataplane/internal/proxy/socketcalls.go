package proxy

import (
	"bytes"
	"strconv"
	"sync"
	"time"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/dataplane/internal/http1"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol"
	"apiproxy.internal/dataplane/internal/protocol/jsonrpc"
	"apiproxy.internal/dataplane/internal/protocol/websocket"
	"apiproxy.internal/dataplane/internal/telemetry/logfile"
	"apiproxy.internal/shared/config"
)

// maxPending bounds the ids whose responses a socket waits for. Further calls cost their estimate.
const maxPending = 1024

// pendingCalls are the calls whose cost their response may still change, under each of their ids.
type pendingCalls struct {
	mu   sync.Mutex
	byID map[string]*sentCall
}

type sentCall struct {
	x   *exchange
	ids []string
}

var (
	callMethod = []byte("POST")
	callResult = http1.Response{Status: 200}
)

// fromClient passes a message on. On a JSON-RPC socket it is first admitted like the body of a POST.
func (s *socket) fromClient(m websocket.Message) {
	b := s.current()
	if s.closing.Err() != nil {
		return
	}
	if b.plan.RPC != nil {
		ids, batch := protocol.IDs(m.Payload)
		x := s.admitCall(b, m.Payload, ids, batch)
		if x == nil {
			return
		}
		s.await(x, ids)
	}
	s.counters.Sent.Add(1)
	s.pass(&s.up, m)
	_ = s.up.to.Flush() // the next call may wait for quota; fill sees the error
}

// admitCall reserves a message's calls, or responds with their errors and returns nil.
func (s *socket) admitCall(b *binding, body []byte, ids [][]byte, batch bool) *exchange {
	p, x := s.p, s.exchange(b, forCaller)
	defer p.end(x) // unless it is streaming
	s.describeCall(x, b, body)
	var calls jsonrpc.Counter
	switch most := b.plan.RPC.MaxBatch; {
	case most > 0 && calls.Add(body) > most:
		p.refuse(x, refusalLongBatch)
	case x.inFlight > x.snap.MaxInFlight:
		p.refuse(x, refusalOverload)
	case p.takeFairness(x) && p.takeProvider(x):
		x.watch(nil)
		x.attempts, x.began, x.Key, x.streaming = 1, p.Clock(), b.Key, true
		x.Written(x.began)
		return x
	}
	s.down.to.Send(websocket.Message{Opcode: websocket.Text, Payload: x.callErrors(ids, batch)})
	if by := &x.ticket.Refusal; x.refusedBy != outcome.NoLimit && by.Window != nil && by.Window.Kind == config.Period &&
		(by.Cause == admission.Closed || by.Cause == admission.Exhausted && by.Remaining == 0) {
		s.stop(s.p.spentEnding(by))
	}
	return nil
}

func (s *socket) describeCall(x *exchange, b *binding, body []byte) {
	x.session = &callSession{Memory: s.handshake, s: s}
	x.socket, x.method, x.path, x.requestID, x.bodyIn = socketCall, outcome.MethodPost, b.path, s.requestID, int64(len(body))
	if len(body) <= maxBuffered { // it is needed again with the response
		x.bodyBuf = append(x.bodyBuf[:0], body...)
		body = x.bodyBuf
	}
	q := &x.request
	q.Method, q.Path, q.Query, q.Fields = callMethod, b.request.Path, b.request.Query, append(q.Fields[:0], b.request.Fields...)
	q.Body, q.Calls = body, true
	x.readMaxWait()
	x.turn.Begin(nil, &x.plan.Rules, x.question())
	if b.Account != nil {
		x.ticket.PinAccount(&b.plan.Provider, b.Account)
	}
}

// callErrors is the JSON-RPC response to refused calls. Notifications get one with a null id: no
// message is dropped silently.
func (x *exchange) callErrors(ids [][]byte, batch bool) []byte {
	code := "-32005" // limit exceeded (EIP-1474)
	if x.status != 429 {
		code = "-32000"
	}
	rest := logfile.AppendString([]byte(`,"error":{"code":`+code+`,"message":`), x.detail)
	rest = append(rest, `,"data":{"error_type":"`+x.kind.String()+`"`...)
	if by := &x.ticket.Refusal; x.refusedBy != outcome.NoLimit {
		rest = append(rest, `,"limit":"`+x.refusedBy.String()+`","retry_after":`...)
		rest = strconv.AppendInt(rest, by.RetryAfter/int64(time.Second)+1, 10)
	}
	if len(ids) == 0 {
		ids, batch = [][]byte{[]byte("null")}, false
	}
	var out []byte
	for _, id := range ids[:min(len(ids), maxErrors)] {
		out = append(append(append(append(out, `,{"jsonrpc":"2.0","id":`...), id...), rest...), "}}}"...)
	}
	if !batch {
		return out[1:]
	}
	out[0] = '['
	return append(out, ']')
}

// maxErrors bounds the response to a refused batch.
const maxErrors = 10_000

// await keeps an admitted call until its response, if that can be told from others.
func (s *socket) await(x *exchange, ids [][]byte) {
	u, c := &s.pending, &sentCall{x: x}
	u.mu.Lock()
	waits := len(ids) > 0 && x.bodyIn <= maxBuffered && len(u.byID)+len(ids) <= maxPending
	for i := 0; waits && i < len(ids); i++ {
		c.ids, waits = append(c.ids, string(ids[i])), u.byID[string(ids[i])] == nil
	}
	if waits {
		if u.byID == nil {
			u.byID = map[string]*sentCall{}
		}
		for _, id := range c.ids {
			u.byID[id] = c
		}
	}
	u.mu.Unlock()
	if !waits {
		s.settleCall(x, nil)
	}
}

func (u *pendingCalls) forget(c *sentCall) {
	for _, id := range c.ids {
		delete(u.byID, id)
	}
}

var errorWord = []byte(`"error"`)

// takeResponse settles the call that a response is for, and returns the response for the client.
func (s *socket) takeResponse(b *binding, ids [][]byte, response []byte) []byte {
	u := &s.pending
	u.mu.Lock()
	c := u.byID[string(ids[0])]
	if c != nil {
		u.forget(c)
	}
	u.mu.Unlock()
	if c != nil {
		s.settleCall(c.x, response)
	}
	if len(response) <= maxBuffered && bytes.Contains(response, errorWord) {
		return b.snap.Secrets.Hide(response)
	}
	return response
}

// giveUpCalls charges the estimate for calls that have had no response for so long.
func (s *socket) giveUpCalls(age time.Duration) {
	var old []*sentCall
	u := &s.pending
	u.mu.Lock()
	for _, c := range u.byID {
		if s.p.Clock()-c.x.began >= int64(age) {
			u.forget(c)
			old = append(old, c)
		}
	}
	u.mu.Unlock()
	for _, c := range old {
		s.settleCall(c.x, nil)
	}
}

// settleCall ends a call that was sent. Without its response the log has the status 202.
func (s *socket) settleCall(x *exchange, response []byte) {
	x.streaming, x.status = false, 202
	defer s.p.end(x)
	now := s.p.Clock()
	if response != nil {
		x.status, x.bytesOut, x.upstream = 200, int64(len(response)), now-x.began
		x.Meter.Received(&callResult, response, true)
	}
	x.ticket.Settle(x.began, now, &x.Reservation, admission.Sent)
}
