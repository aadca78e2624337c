package tracing

import (
	"cmp"
	"context"
	"net"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/resource"
	"go.opentelemetry.io/otel/trace"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/telemetry/record"
	"apiproxy.internal/dataplane/internal/telemetry/tracecontext"
)

// Request is a finished request: its line in the access log, and what only its spans tell.
type Request struct {
	record.Entry
	Span     tracecontext.Context // of the request
	Parent   tracecontext.Context // the caller's; zero = the trace begins here
	Epoch    int64                // unix nanoseconds at which the node's clock was 0
	Method   outcome.Method
	Route    string // the provider's prefix; empty = it matched none
	Asked    int64  // when the cache was, by the node's clock; 0 = never
	Verdicts []record.Verdict
	Attempts []record.Attempt
}

func describe(o *Options) *resource.Resource {
	return resource.NewSchemaless(
		attribute.String("service.name", cmp.Or(o.Service, "api-proxy")),
		attribute.String("service.version", o.Version),
		attribute.String("service.instance.id", o.Node),
	)
}

// Record makes the spans of a request: one of its own with an event for each limit that was
// asked and one for the cache, and below it one for each attempt. The names of attributes
// are OpenTelemetry's where it has one.
func (t *Tracer) Record(r *Request) {
	if !t.room(int64(1 + len(r.Attempts))) {
		return
	}
	ctx := context.Background()
	if r.Parent.IsValid() {
		ctx = trace.ContextWithRemoteSpanContext(ctx, trace.NewSpanContext(trace.SpanContextConfig{
			TraceID: r.Parent.TraceID, SpanID: r.Parent.SpanID, Remote: true}))
	}
	method := methodOf(r.Method)
	name := method
	if r.Route != "" {
		name += " " + r.Route
	}
	ctx, span := t.tracer.Start(withID(ctx, r.Span), name, trace.WithSpanKind(trace.SpanKindServer),
		trace.WithTimestamp(r.Time), trace.WithAttributes(r.attributes(method)...))
	r.addEvents(span)
	for i := range r.Attempts {
		t.attempt(ctx, r, method, i)
	}
	if r.Status >= 500 {
		span.SetStatus(codes.Error, "")
	}
	span.End(trace.WithTimestamp(r.Time.Add(r.Latency)))
}

// addEvents adds what limits and cache have said, in the order of time.
func (r *Request) addEvents(span trace.Span) {
	told := r.Asked == 0 || r.Cache == ""
	tellCache := func() {
		span.AddEvent("cache", r.at(r.Asked), trace.WithAttributes(attribute.String("api_proxy.cache", r.Cache)))
		told = true
	}
	for i := range r.Verdicts {
		v := &r.Verdicts[i]
		if !told && v.At > r.Asked {
			tellCache()
		}
		span.AddEvent("limit", r.at(v.At), trace.WithAttributes(attribute.String("api_proxy.limit", v.Limit),
			attribute.Bool("api_proxy.limit.passed", v.Passed), attribute.Int64("api_proxy.limit.remaining", v.Remaining)))
	}
	if !told {
		tellCache()
	}
}

// attributes are what is known of the whole request. There is no address of a caller and no
// query among them; the path is as in the log, with keys hidden.
func (r *Request) attributes(method string) []attribute.KeyValue {
	list := append(make([]attribute.KeyValue, 0, 12),
		attribute.String("http.request.method", method),
		// otlptrace would send a path that is not UTF-8 as bytes, where collectors expect a string.
		attribute.String("url.path", strings.ToValidUTF8(string(record.ShownPath(r.Path)), "\ufffd")),
		attribute.Int("http.response.status_code", r.Status),
		attribute.String("api_proxy.request_id", string(r.RequestID)),
		attribute.String("api_proxy.provider", r.Provider),
	)
	for _, a := range []struct{ name, value string }{
		{"http.route", r.Route},
		{"api_proxy.caller", r.Caller},
		{"error.type", r.Error.String()},
		{"api_proxy.degraded", r.Degraded},
		{"api_proxy.limit", r.Limit.String()},
	} {
		if a.value != "" {
			list = append(list, attribute.String(a.name, a.value))
		}
	}
	return list
}

// attempt makes the span of one attempt.
func (t *Tracer) attempt(ctx context.Context, r *Request, method string, i int) {
	a := &r.Attempts[i]
	list := append(make([]attribute.KeyValue, 0, 10),
		attribute.String("http.request.method", method),
		attribute.String("api_proxy.upstream", a.Server))
	if host, port, err := net.SplitHostPort(a.Address); err == nil {
		number, _ := strconv.Atoi(port) // The configuration has checked it.
		list = append(list, attribute.String("server.address", host), attribute.Int("server.port", number))
	}
	if i > 0 {
		list = append(list, attribute.Int("http.request.resend_count", i))
	}
	if a.Hedge {
		list = append(list, attribute.Bool("api_proxy.hedge", true))
	}
	if a.Status != 0 {
		list = append(list, attribute.Int("http.response.status_code", a.Status))
	}
	if a.Account != "" {
		list = append(list, attribute.String("api_proxy.account", a.Account), attribute.String("api_proxy.key", a.Key))
	}
	if a.Outcome != outcome.AttemptSuccess {
		list = append(list, attribute.String("error.type", a.Outcome.String()))
	}
	_, span := t.tracer.Start(withID(ctx, r.Span.Child(i+1)), method, trace.WithSpanKind(trace.SpanKindClient), r.at(a.Begin), trace.WithAttributes(list...))
	if a.Outcome != outcome.AttemptSuccess || a.Status >= 400 {
		span.SetStatus(codes.Error, "")
	}
	span.End(r.at(a.End))
}

// at is a time of the node's clock.
func (r *Request) at(clock int64) trace.SpanEventOption {
	return trace.WithTimestamp(time.Unix(0, r.Epoch+clock))
}

// methodOf is the method as OpenTelemetry wants it: callers can invent others without end.
func methodOf(m outcome.Method) string {
	if m == outcome.MethodOther {
		return "_OTHER"
	}
	return m.String()
}
