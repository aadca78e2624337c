package tracing

import (
	"strings"
	"testing"
)

// One string that is not UTF-8 would make the whole batch invalid.
func TestInvalidUTF8CostsNoSpan(t *testing.T) {
	const bad = "caf\xe9"
	t.Setenv("OTEL_RESOURCE_ATTRIBUTES", bad+"=caf%E9")
	c := newCollector(t)
	counts := new(Counts)
	tracer := Open(Options{Endpoint: c.URL, Service: bad, Node: bad, Version: bad, Counts: counts, Tell: func(bool, error) {}})
	r := request()
	r.Path, r.RequestID = []byte("/"+bad), []byte(bad)
	r.Route, r.Provider, r.Caller, r.Degraded, r.Cache, r.Verdicts[0].Limit = bad, bad, bad, bad, bad, bad
	a := &r.Attempts[1]
	a.Server, a.Address, a.Account, a.Key = bad, bad+":443", bad, bad
	tracer.Record(r)
	tracer.Record(request())
	tracer.Close(t.Context())

	if len(c.batches) != 1 || len(c.faults) > 0 || counts.Exported.Load() != 6 {
		t.Fatalf("%d batches, %d spans, %v", len(c.batches), counts.Exported.Load(), c.faults)
	}
	spans := c.batches[0].ResourceSpans[0].ScopeSpans[0].Spans
	if got := texts(spans[2].Attributes); len(spans) != 6 || !strings.Contains(got, "url.path=/caf\ufffd ") {
		t.Errorf("%d spans; the request has %s", len(spans), got)
	}
}
