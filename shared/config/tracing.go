package config

// Tracing sends the spans of requests to a collector.
type Tracing struct {
	// Endpoint is where the collector takes OTLP over HTTP. The protocol's path, /v1/traces,
	// is appended unless it is there.
	Endpoint string `json:"endpoint"`
	// Sample is the part of the requests that is traced. Callers in proxy.trusted_proxies
	// decide for the traces that they have begun.
	Sample Percent `json:"sample"`
}

func (r *report) tracing(path string, t *Tracing) {
	if t == nil {
		return
	}
	const remedy = `write "http://host:4318", as the collector takes OTLP over HTTP`
	path = child(path, "endpoint")
	if t.Endpoint == "" {
		r.refuse(path, "is missing", remedy)
	} else if _, problem := parseUpstream(t.Endpoint); problem != nil {
		r.refuse(path, problem.Message, remedy)
	}
}
