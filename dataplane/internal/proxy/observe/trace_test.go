package observe

import (
	"testing"

	"apiproxy.internal/dataplane/internal/proxy/dispatch"
	"apiproxy.internal/dataplane/internal/proxy/env"
	"apiproxy.internal/dataplane/internal/proxy/inbound"
	"apiproxy.internal/dataplane/internal/proxy/lookup"
	"apiproxy.internal/dataplane/internal/telemetry/record"
	"apiproxy.internal/dataplane/internal/telemetry/tracecontext"
	"apiproxy.internal/dataplane/internal/telemetry/tracing"
)

func observerWith(tracer *tracing.Tracer) *Observer {
	return &Observer{
		env: &env.Options{Tracer: func() *tracing.Tracer { return tracer }, Epoch: func() int64 { return 0 }},
		in:  new(inbound.Request), up: new(dispatch.Dispatcher), lookup: new(lookup.Lookup),
	}
}

func TestUntracedAllocatesNothing(t *testing.T) {
	x := observerWith(nil)
	var entry record.Entry
	allocations := testing.AllocsPerRun(1000, func() {
		x.exemplar()
		x.trace(&entry)
	})
	if allocations != 0 {
		t.Errorf("%v allocations, want 0", allocations)
	}
}

// BenchmarkTraced measures the spans of a sampled request.
func BenchmarkTraced(b *testing.B) {
	x := observerWith(tracing.Open(tracing.Options{Endpoint: "http://127.0.0.1:1", Counts: new(tracing.Counts), Tell: func(bool, error) {}}))
	x.in.Span = tracecontext.Begin(1, 2, 3)
	x.in.Span.Sampled = true
	b.ReportAllocs()
	for b.Loop() {
		x.trace(&record.Entry{RequestID: []byte("id"), Provider: "api", Cache: "miss"})
	}
}
