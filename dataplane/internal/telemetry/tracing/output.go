package tracing

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/files/secretfile"
	"apiproxy.internal/shared/host"
	"apiproxy.internal/shared/security/keybinding"
)

// flushTime is how long a Tracer that is replaced or stopped may take to send its last spans.
const flushTime = time.Second

// Output has the Tracer of the configuration in force. Calls of Apply and Close must not overlap.
type Output struct {
	Log           *slog.Logger
	Lookup        func(string) (string, bool) // finds environment variables
	Files         *secretfile.Watcher
	Host          host.Host
	Node, Version string

	Counts Counts // of all its Tracers

	tracer   atomic.Pointer[Tracer]
	endpoint string         // of tracer
	route    upstream.Route // likewise
}

// Tracer is nil while spans go nowhere.
func (t *Output) Tracer() *Tracer { return t.tracer.Load() }

// Apply sends spans where a configuration wants them. What waits for the collector
// stays there if only the sample changes; else it is sent in the background.
func (t *Output) Apply(doc *config.Document, refusals keybinding.Refusals) {
	var want config.Tracing
	var route upstream.Route
	if doc.Tracing != nil && refusals.Reason("tracing") == "" {
		want = *doc.Tracing
		route = upstream.ProxyRoute(doc, t.Lookup, t.Files).Bound(refusals)
	}
	if want.Endpoint != t.endpoint || route != t.route {
		t.endpoint, t.route = want.Endpoint, route
		old := t.tracer.Swap(nil)
		if old != nil {
			go closeTracer(old)
		}
		if want.Endpoint == "" {
			return
		}
		headers, _ := ReadHeaders(t.Lookup) // The node warns of the error.
		opened := Open(Options{
			Endpoint: want.Endpoint, Route: route, Host: t.Host, Headers: headers,
			Service: serviceName(t.Lookup), Node: t.Node, Version: t.Version, Counts: &t.Counts, Tell: t.collectorChanged,
		})
		opened.SetSample(int(want.Sample))
		t.tracer.Store(opened)
	} else if current := t.tracer.Load(); current != nil {
		current.SetSample(int(want.Sample))
	}
}

// Close waits for the collector as long as for a shared cache.
func (t *Output) Close() {
	if old := t.tracer.Swap(nil); old != nil {
		closeTracer(old)
	}
	t.endpoint = ""
}

func closeTracer(t *Tracer) {
	ctx, cancel := context.WithTimeout(context.Background(), flushTime)
	defer cancel()
	t.Close(ctx)
}

func (t *Output) collectorChanged(isUp bool, err error) {
	if isUp {
		t.Log.Info("the trace collector accepts spans again")
		return
	}
	t.Log.Warn("the trace collector does not accept spans; requests are served as before, and their spans are dropped", "error", fmt.Sprint(err))
}
