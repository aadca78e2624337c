package node

import (
	"context"
	"fmt"
	"sync/atomic"

	"apiproxy.internal/dataplane/internal/telemetry/tracing"
	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/shared/config"
)

// traces is where the spans of requests go.
type traces struct {
	tracer   atomic.Pointer[tracing.Tracer] // nil = nowhere
	counts   tracing.Counts
	endpoint string         // of tracer; guarded by Node.reloading
	route    upstream.Route // likewise
}

// useTracing sends spans where a configuration wants them. What waits for the collector
// stays there if only the sample changes; else it is sent in the background.
func (n *Node) useTracing(doc *config.Document) {
	var want config.Tracing
	var route upstream.Route
	if refusals := n.snapshot().Refusals; doc.Tracing != nil && refusals.Reason("tracing") == "" {
		want = *doc.Tracing
		route = upstream.ProxyRoute(doc, n.options.Lookup, n.state.Files()).Bound(refusals)
	}
	t := &n.traces
	if want.Endpoint != t.endpoint || route != t.route {
		t.endpoint, t.route = want.Endpoint, route
		old := t.tracer.Swap(nil)
		if old != nil {
			go closeTracer(old)
		}
		if want.Endpoint == "" {
			return
		}
		headers, _ := tracing.ReadHeaders(n.options.Lookup) // environmentProblems has warned
		opened := tracing.Open(tracing.Options{Endpoint: want.Endpoint, Route: route, Host: n.options.Host, Headers: headers, Node: n.id, Version: n.options.Version, Counts: &t.counts, Tell: n.collectorChanged})
		opened.SetSample(int(want.Sample))
		t.tracer.Store(opened)
	} else if current := t.tracer.Load(); current != nil {
		current.SetSample(int(want.Sample))
	}
}

// close waits for the collector as long as for a shared cache.
func (t *traces) close() {
	if old := t.tracer.Swap(nil); old != nil {
		closeTracer(old)
	}
	t.endpoint = ""
}

func closeTracer(t *tracing.Tracer) {
	ctx, cancel := context.WithTimeout(context.Background(), flushTime)
	defer cancel()
	t.Close(ctx)
}

func (n *Node) collectorChanged(isUp bool, err error) {
	if isUp {
		n.log.Info("the trace collector accepts spans again")
		return
	}
	n.log.Warn("the trace collector does not accept spans; requests are served as before, and their spans are dropped", "error", fmt.Sprint(err)) //nolint:sloglint // the error may be nil
}
