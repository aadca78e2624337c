package cache

import (
	"strings"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

// kind is what a field of a request means to the key.
type kind uint8

const (
	keyed   kind = iota
	ignored      // only a Vary that names it makes it count
	obeyed       // the same, because this cache obeys it itself; no configuration can change that
	apart        // who sends one is kept apart by Storable and Evaluate, see Rules.PassAuthorization
)

// kindOf sorts the names that are not in the key. Those that are ignored tell who asks
// and why, which differs with each request and means nothing to an API.
func kindOf(name []byte) kind {
	switch name[0] | 0x20 {
	case 'a':
		if hasPrefix(name, "amz-sdk-") { // the number of the try, and an id of it
			return ignored
		}
		if hasPrefix(name, "alchemy-ethers-sdk-") || hasPrefix(name, "alchemy-aa-sdk-") || hasPrefix(name, "alchemy-python-sdk-") {
			return ignored
		}
		return among(name, apart, "authorization")
	case 'b':
		return among(name, ignored, "baggage", "b3")
	case 'c':
		if http1.EqualFold(name, "cache-control") {
			return obeyed
		}
		return among(name, ignored, "correlation-id", "cdn-loop")
	case 'd':
		return among(name, ignored, "date", "dnt", "dpr", "device-memory", "downlink")
	case 'e':
		return among(name, ignored, "ect")
	case 'i':
		if http1.EqualFold(name, "idempotency-key") {
			return ignored
		}
		return among(name, obeyed, "if-none-match", "if-modified-since", "if-range", "if-match", "if-unmodified-since")
	case 'p':
		if http1.EqualFold(name, "pragma") {
			return obeyed
		}
		return among(name, ignored, "priority")
	case 'r':
		if http1.EqualFold(name, "range") {
			return obeyed
		}
		return among(name, ignored, "request-id", "request-context", "rtt")
	case 's':
		if hasPrefix(name, "sec-fetch-") || hasPrefix(name, "sec-ch-") {
			return ignored
		}
		return among(name, ignored, "sentry-trace", "sec-gpc", "save-data")
	case 't':
		return among(name, ignored, "traceparent", "tracestate")
	case 'u':
		return among(name, ignored, "user-agent", "uber-trace-id", "upgrade-insecure-requests")
	case 'v':
		return among(name, ignored, "viewport-width")
	case 'w':
		return among(name, ignored, "width")
	case 'x':
		return kindOfExtension(name)
	}
	return keyed
}

// kindOfExtension does so for the names that begin with "x-".
func kindOfExtension(name []byte) kind {
	for _, prefix := range [...]string{"x-alchemy-client-", "x-b3-", "x-datadog-", "x-stainless-"} { // the last one: a library's version and tries
		if hasPrefix(name, prefix) {
			return ignored
		}
	}
	return among(name, ignored, "x-request-id", "x-correlation-id", "x-correlationid", "x-transaction-id", "x-client-request-id", "x-ms-client-request-id",
		"x-trace-id", "x-amzn-trace-id", "x-cloud-trace-context", "x-idempotency-key", "x-user-agent", "x-invocation-id")
}

// Names changes which fields are left out of a key. Immutable; nil changes nothing.
type Names struct {
	ignore, add []string
	// asVary has the names of add that are no patterns, as a response would list them.
	asVary []http1.Field
}

// NewNames makes Names of patterns in any case, in which "*" stands for any text. add
// counts more than ignore.
func NewNames(ignore, add []string) *Names {
	n := &Names{ignore: http1.LowerPatterns(ignore), add: http1.LowerPatterns(add)}
	for _, name := range n.add {
		if !strings.Contains(name, "*") && n.kindOf([]byte(name)) == keyed {
			n.asVary = append(n.asVary, http1.Field{Name: []byte("vary"), Value: []byte(name)})
		}
	}
	return n
}

// kindOf is what a field that the provider sees means to the key.
func (n *Names) kindOf(name []byte) kind {
	k := kindOf(name)
	if n == nil || k > ignored {
		return k
	}
	switch {
	case http1.MatchesAny(n.add, name):
		return keyed
	case http1.MatchesAny(n.ignore, name):
		return ignored
	}
	return k
}

func among(name []byte, k kind, lower ...string) kind {
	for _, s := range lower {
		if http1.EqualFold(name, s) {
			return k
		}
	}
	return keyed
}

func hasPrefix(name []byte, lower string) bool {
	return len(name) >= len(lower) && http1.EqualFold(name[:len(lower)], lower)
}
