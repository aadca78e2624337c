package proxy

import (
	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/cache/deflated"
	"apiproxy.internal/dataplane/internal/http1"
)

// minCompressed is the size in bytes from which compressing a response can save a round trip.
const minCompressed = 16 << 10

// compressForCaller returns a response in gzip if it may be plain only because of the node: its links
// were rewritten, or it was stored for a caller that accepts no gzip. It returns others unchanged.
func (x *exchange) compressForCaller(fields []http1.Field, body []byte) ([]http1.Field, []byte) {
	if len(body) < minCompressed || x.request.Calls || len(x.plan.Links) == 0 && !x.plan.Normalize {
		return fields, body
	}
	if x.mode != forCaller || x.turn.Directives.Ranged || cache.Encoded(fields) || !cache.AcceptsGzip(x.request.Fields) {
		return fields, body
	}
	return cache.GzipFields(fields), deflated.Compress(body)
}
