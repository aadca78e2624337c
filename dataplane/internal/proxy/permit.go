package proxy

import (
	"bytes"
	"errors"
	"io"
	"net"
	"time"

	"apiproxy.internal/dataplane/internal/downstream"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol"
	"apiproxy.internal/dataplane/internal/protocol/access"
)

// maxChecked bounds a body that is held in memory to be checked, in bytes.
const maxChecked = 64 << 20

var (
	errTooLongToCheck = errors.New("it is longer than 64 MiB")
	errNoMemory       = errors.New("proxy: no memory to hold the request body")

	refusalNoMemory = refusal{status: 503, kind: outcome.Overload, retryAfter: int64(time.Second), close: true,
		detail: "the node has no memory to spare for checking a body of this size; nothing was sent, send it again"}
)

func forbidden(reason string) *refusal {
	return &refusal{status: 403, kind: outcome.Forbidden, detail: reason}
}

// permitHead applies the caller's policy to the head of the request, and leaves to permitBody what
// depends on the body. It returns the refusal, if there is one.
func (x *exchange) permitHead() *refusal {
	policy := x.caller.Policies[x.plan.Name]
	if policy == nil {
		return nil
	}
	content := access.Body
	switch {
	case x.socket == socketHandshake:
		content = access.Handshake
	case x.mode == forRefresh || x.mode == forPart: // The request that caused it has passed.
		return nil
	case x.raw.Length == 0 || x.raw.Length == downstream.NoBody:
		content = access.Nothing
	case x.plan.RPC != nil: // Upstreams also execute calls that do not come by POST.
		content = access.Calls
	}
	var reason string
	x.unchecked, reason = policy.Check(&x.request, content)
	if reason != "" {
		return forbidden(reason)
	}
	return nil
}

// permitBody follows readBody. The upstream gets nothing of a request before all of it has passed.
func (p *Proxy) permitBody(x *exchange) bool {
	if x.unchecked == nil {
		return true
	}
	x.heldBody.Of = &p.memory
	body, err := x.holdBody()
	x.waited = p.Clock()
	switch {
	case errors.Is(err, errNoMemory):
		return p.refuse(x, refusalNoMemory)
	case errors.Is(err, errTooLongToCheck):
		r := forbidden(x.unchecked.Unreadable(err.Error()))
		r.close = true
		return p.refuse(x, *r)
	case err != nil:
		return p.refuse(x, bodyRefusal(err))
	}
	reason := x.unchecked.Body(body, x.request.Fields)
	if reason != "" {
		x.bodyIn = int64(len(body))
		return p.refuse(x, *forbidden(reason))
	}
	return true
}

// holdBody returns the whole body. The rest of a streamed one is read into memory, from where it is
// counted and paid for as it passes, like one that was read ahead.
func (x *exchange) holdBody() ([]byte, error) {
	if !x.request.Streamed {
		return x.request.Body, nil
	}
	source, begun := &x.source, len(x.request.Body)
	if source.announced > maxChecked {
		return nil, errTooLongToCheck
	}
	sizeLimit := source.left + int64(begun)
	most := min(sizeLimit, maxChecked)
	if source.announced >= 0 {
		most = source.announced
	}
	body := bytes.Clone(x.request.Body)
	for ended := false; !ended; {
		if len(body) == cap(body) { // Memory is claimed as the bytes come, so announcing a length holds none.
			size := min(max(2*len(body), 2*maxBuffered), int(most)+1)
			if !x.heldBody.Take(size - cap(body)) {
				return nil, errNoMemory
			}
			body = append(make([]byte, 0, size), body...)
		}
		n, err := source.r.Read(body[len(body):cap(body)])
		body, ended = body[:len(body)+n], errors.Is(err, io.EOF)
		switch length := int64(len(body)); {
		case length > sizeLimit:
			return nil, errBodyTooLarge
		case length > most:
			return nil, errTooLongToCheck
		case ended && length < source.announced:
			return nil, io.ErrUnexpectedEOF
		case err != nil && !ended:
			return nil, err
		}
	}
	source.r, x.hasReadAhead = &net.Buffers{body[begun:]}, true
	return body, nil
}

// permitMessage applies the caller's policy to a message on a WebSocket, which counts as a POST
// to the target of the handshake. It returns the refusal, if there is one.
func (b *binding) permitMessage(message []byte) *refusal {
	if b.policy == nil {
		return nil
	}
	content := access.Message
	if b.plan.RPC != nil {
		content = access.Calls
	}
	q := protocol.Request{Method: callMethod, Path: b.request.Path, Query: b.request.Query, Fields: b.request.Fields}
	pending, reason := b.policy.Check(&q, content)
	if pending != nil {
		reason = pending.Body(message, nil)
	}
	if reason != "" {
		return forbidden(reason)
	}
	return nil
}
