package tracing

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

func TestEndpointPaths(t *testing.T) {
	for _, c := range []struct {
		written, served string
		status          int
		misses          int64
	}{
		{"", "/v1/traces", 200, 0},
		{"/otlp", "/otlp/v1/traces", 202, 0},
		{"/otlp/", "/otlp/v1/traces", 204, 0},
		{"/insert/opentelemetry/v1/traces", "/insert/opentelemetry/v1/traces", 200, 0},
		{"/v2/trace/otlp", "/v2/trace/otlp", 200, 1},
	} {
		var misses atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != c.served {
				misses.Add(1)
				http.NotFound(w, r)
				return
			}
			w.WriteHeader(c.status)
		}))
		tracer, counts, end := open(t, server.URL+c.written)
		for range 2 {
			tracer.Record(request())
			if err := tracer.batches.ForceFlush(t.Context()); err != nil {
				t.Error(err)
			}
		}
		end()
		server.Close()
		if counts.Exported.Load() != 6 || misses.Load() != c.misses {
			t.Errorf("%+v: %d spans exported, %d requests to other paths", c, counts.Exported.Load(), misses.Load())
		}
	}
}
