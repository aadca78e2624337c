package proxy

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/dataplane/internal/cache/decision"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/protocol/price"
	"apiproxy.internal/dataplane/internal/telemetry/record"
	"apiproxy.internal/shared/explain"
)

// Preview says how a request would be answered now. Nothing is sent, counted or logged. The
// stages that decide on real requests decide on it, and what they take is given back at
// once. The error says what is wrong with the question.
func (p *Proxy) Preview(q *explain.Question) (*explain.Request, error) {
	ctx, err := questionCtx(q)
	if err != nil {
		return nil, err
	}
	x := p.exchanges.Get().(*exchange)
	defer func() {
		x.clear()
		p.exchanges.Put(x)
	}()
	x.begin(ctx, p.Snapshot(), p.Clock())
	x.inFlight = p.inFlight.Load() + 1
	if q.Body != "" {
		x.bodyBuf = append(x.bodyBuf[:0], q.Body...)
		x.body, x.bodyLength = x.bodyBuf, int64(len(q.Body))
	}
	sent := p.guarded(x, p.preview)
	entry := record.Entry{
		Time: time.Unix(0, p.Epoch+x.now), Node: p.NodeID, Provider: x.provider(), Method: x.hide(x.token), Path: x.hide(x.path),
		Status: x.status, Client: x.client, Degraded: x.turn.Status.Step.Degraded(), Limit: x.refusedBy, Error: x.kind,
	}
	if sent && x.account != nil {
		entry.Account, entry.Key, entry.Units = x.account.Name, x.key.Name, int64(x.bill.price[0])
	}
	r := p.explain(x, &entry)
	if sent {
		p.makeHead(x)
		line, _, _ := bytes.Cut(x.head, []byte(" HTTP/1.1\r\n"))
		method, target, _ := bytes.Cut(x.hide(line), []byte{' '})
		r.Destination = fmt.Sprintf("%s %s://%s%s", method, x.server.Pool.Target().Scheme, x.server.Pool.Target().Host, target)
	}
	return r, nil
}

// preview reports whether the request would be sent to the provider.
func (p *Proxy) preview(x *exchange) bool {
	if !p.admit(x) || !p.route(x) || !p.takeFairness(x) {
		return false
	}
	defer p.returnFairness(x)
	switch step, _ := p.lookUp(x); {
	case step == decision.Refuse:
		return p.refuse(x, refusalNotCached)
	case step.FromStore():
		p.serveStored(x, step)
		return false
	}
	if !p.takeProvider(x) {
		return false
	}
	x.bill.settle(x.now, price.Prices{})
	x.returnAttempt()
	if b := x.server.Breaker.Stats(x.now); b.State == outcome.Open {
		p.refuseOpen(x, time.Duration(b.RetryAt-x.now))
		return false
	}
	return true
}

// questionCtx is the request that a question describes, as it would arrive.
func questionCtx(q *explain.Question) (*fasthttp.RequestCtx, error) {
	from, err := netip.ParseAddr(cmp.Or(q.From, "127.0.0.1"))
	if err != nil {
		return nil, fmt.Errorf("from: %.64q is no address; write one such as 203.0.113.7", q.From)
	}
	head := append([]string{cmp.Or(q.Method, fasthttp.MethodGet) + " " + q.Target + " HTTP/1.1", "Host: api-proxy"}, q.Fields...)
	for _, line := range head {
		if strings.ContainsAny(line, "\r\n") {
			return nil, errors.New("method, target and fields are one line each")
		}
	}
	if q.Body != "" {
		head = append(head, fmt.Sprintf("Content-Length: %d", len(q.Body)))
	}
	raw := strings.Join(head, "\r\n") + "\r\n\r\n"
	ctx := new(fasthttp.RequestCtx)
	ctx.Init(new(fasthttp.Request), net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0)), nil)
	if err := ctx.Request.Header.Read(bufio.NewReaderSize(strings.NewReader(raw), len(raw))); err != nil {
		return nil, fmt.Errorf("this is no request: %w; write a target such as /zerion/v1/chains, and fields as Name: value", err)
	}
	return ctx, nil
}
