package proxy

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"apiproxy.internal/dataplane/internal/downstream"
	"apiproxy.internal/dataplane/internal/http1"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol/filter"
	"apiproxy.internal/dataplane/internal/protocol/jsonrpc"
)

// serveParts serves a batch that uses filters of several homes as one request for each. Other calls
// go with the first. A part that fails becomes an error for each of its calls: a poll consumes its
// changes, so the results of the other parts must reach the caller.
func (p *Proxy) serveParts(x *exchange, b *jsonrpc.Batch, homes []filter.Home) {
	answers, room := make([]jsonrpc.Answer, len(b.Calls)), maxEdited
	for n := range homes {
		for i := range b.Calls {
			h, _ := filter.HomeOf(&b.Calls[i])
			b.Calls[i].Asked = max(slices.Index(homes, h), 0) == n
		}
		s := &part{Session: x.session, whole: x, request: b.AppendRequest(nil)}
		p.serve(p.begin(s, forPart))
		s.drain(room)
		room -= min(room, len(s.response))
		_, _ = b.ParseAnswer(s.response, answers) // calls that it leaves without one get an error
		for i := range b.Calls {
			if b.Calls[i].Asked && answers[i].Raw == nil {
				answers[i].Raw = s.failure()
			}
		}
	}
	x.status = 200
	x.reply.Begin(x.status)
	x.reply.Add("Content-Type", "application/json")
	if body := b.AppendAnswers(x.session.Buffer(), answers); x.turn.Memory.Counts() {
		p.respondHeld(x, body)
	} else {
		p.respond(x, body)
	}
}

// absorb adds a finished part to the record of its request.
func (x *exchange) absorb(y *exchange) {
	if y.attempts > 0 && y.Account != nil {
		x.Destination = y.Destination
	}
	x.attempts, x.tried, x.upstream = x.attempts+y.attempts, append(x.tried, y.tried...), x.upstream+y.upstream
	x.ticket.Charged += y.ticket.Charged
	x.ticket.Waived = max(x.ticket.Waived, y.ticket.Waived)
	x.queue.spent += y.queue.spent
	if y.refusedBy != outcome.NoLimit {
		x.refusedBy = y.refusedBy
	}
}

// part is the session of one part. It is the caller's, with another body and the response in memory.
type part struct {
	downstream.Session
	whole   *exchange
	request []byte

	status   int
	response []byte
	streamed downstream.Body
}

func (s *part) Request(r *downstream.Request) {
	*r = s.whole.raw
	r.Length, r.Section = int64(len(s.request)), fmt.Appendf(nil, "X-Request-ID: %s\r\n", s.whole.requestID)
	fields, _ := http1.ParseFields(nil, s.whole.raw.Section) // with the tokens; they have parsed before
	for _, f := range fields {
		if !http1.EqualFold(f.Name, "accept-encoding") && !http1.EqualFold(f.Name, "x-request-id") {
			r.Section = fmt.Appendf(r.Section, "%s: %s\r\n", f.Name, f.Value)
		}
	}
}

func (s *part) Body() io.Reader       { return bytes.NewReader(s.request) }
func (*part) Buffer() []byte          { return nil }
func (*part) Inform(*downstream.Head) {}

func (s *part) Reply(h *downstream.Head, body []byte) []byte {
	s.status, s.response = h.Status, body
	return nil
}

func (s *part) Stream(h *downstream.Head, _ int64, body downstream.Body) {
	s.status, s.streamed = h.Status, body
}

// drain reads a streamed response as far as most and the node's memory allow, and ends its request.
func (s *part) drain(most int) {
	if s.streamed == nil {
		return
	}
	var err error
	for piece := make([]byte, maxBuffered); err == nil && len(s.response) < most; {
		var n int
		n, err = s.streamed.Read(piece)
		if !s.whole.turn.Memory.Take(n) {
			break
		}
		s.response = append(s.response, piece[:n]...)
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	_ = s.streamed.CloseWithError(err) // a body that is cut short does not parse
}

// failure is the response to a call that the part has none for.
func (s *part) failure() []byte {
	code := -32603
	if s.status == 429 {
		code = -32005 // limit exceeded (EIP-1474)
	}
	return fmt.Appendf(nil, `{"jsonrpc":"2.0","id":null,"error":{"code":%d,"message":"no usable response for this part of the batch (status %d); send the call by itself for details"}}`, code, s.status)
}
