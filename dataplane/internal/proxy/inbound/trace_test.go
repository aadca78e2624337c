package inbound

import (
	"testing"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/proxy/env"
	"apiproxy.internal/dataplane/internal/telemetry/tracing"
)

func TestUntracedAllocatesNothing(t *testing.T) {
	x := &Request{env: &env.Options{Tracer: func() *tracing.Tracer { return nil }}}
	x.Request.Fields = []http1.Field{{Name: []byte("Traceparent"), Value: []byte("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")}}
	allocations := testing.AllocsPerRun(1000, func() {
		x.joinTrace()
		x.TraceID()
	})
	if allocations != 0 {
		t.Errorf("%v allocations, want 0", allocations)
	}
}
