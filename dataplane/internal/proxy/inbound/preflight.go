package inbound

import (
	"apiproxy.internal/dataplane/internal/downstream"
	"apiproxy.internal/dataplane/internal/downstream/cors"
	"apiproxy.internal/dataplane/internal/outcome"
)

// DetectPreflight notes whether the request is a CORS preflight.
func (x *Request) DetectPreflight() {
	// With a body it could be a call that avoids its price.
	hasBody := x.Raw.Length != 0 && x.Raw.Length != downstream.NoBody
	x.Request.Preflight = x.Method == outcome.MethodOptions && !hasBody && cors.IsPreflight(x.Request.Fields)
}

// ForgetProvider keeps a preflight that the node grants itself out of the provider's metrics.
func (x *Request) ForgetProvider() { x.Plan = nil }
