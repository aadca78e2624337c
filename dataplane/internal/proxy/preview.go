package proxy

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"time"

	"apiproxy.internal/dataplane/internal/downstream"
	"apiproxy.internal/dataplane/internal/downstream/fast"
	"apiproxy.internal/dataplane/internal/telemetry/record"
	"apiproxy.internal/shared/explain"
)

// Preview says how a request would be answered now. Nothing is sent, counted or logged. The
// stages that decide on real requests decide on it, and what they take is given back at
// once. The error says what is wrong with the question.
func (p *Proxy) Preview(q *explain.Question) (*explain.Request, error) {
	s, err := questionSession(q)
	if err != nil {
		return nil, err
	}
	x := p.begin(s, forPreview)
	defer p.finish(x)
	sent := p.guarded(x, p.preview)
	p.close(x, x.attempt)
	x.ticket.Refund()
	entry := record.Entry{
		Time: time.Unix(0, p.Epoch+x.now), Node: p.NodeID, Provider: x.provider(), Method: x.hide(x.request.Method), Path: x.hide(x.path),
		Status: x.status, Client: x.client, Caller: x.callerName(), Degraded: x.turn.Status.Step.Degraded(), Limit: x.refusedBy, Error: x.kind,
	}
	if sent && x.Account != nil {
		entry.Account, entry.Key, entry.Units = x.Account.Name, x.Key.Name, int64(x.Meter.Price[0])
	}
	r := p.explain(x, &entry)
	if sent {
		pool := x.Server.Pool
		if x.socket == noSocket {
			p.makeHead(x)
		} else {
			pool, _ = x.plan.Handshake(x.Destination)
			p.makeHandshake(x)
		}
		if x.isFreeHandshake() {
			r.Units = 0
		}
		line, _, _ := bytes.Cut(x.head, []byte(" HTTP/1.1\r\n"))
		method, target, _ := bytes.Cut(x.hide(line), []byte{' '})
		r.Destination = fmt.Sprintf("%s %s://%s%s", method, pool.Target().Scheme, pool.Target().Host, target)
	}
	return r, nil
}

// preview reports whether the request would be sent to the provider.
func (p *Proxy) preview(x *exchange) bool {
	if !p.prepare(x) || !p.passBreaker(x) {
		return false
	}
	if x.request.Streamed { // it is checked and paid for as it passes
		if _, err := io.Copy(io.Discard, &x.source); err != nil {
			return p.refuseBody(x)
		}
	}
	return true
}

// questionSession is the request that a question describes, as it would arrive.
func questionSession(q *explain.Question) (*downstream.Memory, error) {
	from, err := netip.ParseAddr(cmp.Or(q.From, "127.0.0.1"))
	if err != nil {
		return nil, fmt.Errorf("from: %.64q is not an IP address; write one such as 203.0.113.7", q.From)
	}
	head := append([]string{cmp.Or(q.Method, "GET") + " " + q.Target + " HTTP/1.1", "Host: api-proxy"}, q.Fields...)
	for _, line := range head {
		if strings.ContainsAny(line, "\r\n") {
			return nil, errors.New("method, target and fields must not contain line breaks")
		}
	}
	s := &downstream.Memory{Head: downstream.Request{Peer: from}}
	if q.Body != "" {
		s.Content = strings.NewReader(q.Body)
		head = append(head, fmt.Sprintf("Content-Length: %d", len(q.Body)))
	}
	raw := strings.Join(head, "\r\n") + "\r\n\r\n"
	if err := fast.Parse(raw, &s.Head); err != nil {
		return nil, fmt.Errorf("the request is not valid: %w; write a target such as /zerion/v1/chains, and fields as Name: value", err)
	}
	return s, nil
}
