// Package forward turns a client's request into the bytes that go upstream and
// decides which header fields pass in either direction. The upstream request is
// built from scratch: only what is named here reaches the provider. Pure.
package forward

import (
	"bytes"
	"net/url"
	"strconv"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/upstream/credential"
)

// Request is what AppendHead needs to know. All slices are used as they are.
type Request struct {
	Method     []byte
	Host       string        // of the upstream
	BasePath   string        // of the upstream, without a trailing slash
	Path       []byte        // what follows the provider's prefix; empty or "/..."
	Query      []byte        // without the question mark; nil = there was none
	Fields     []http1.Field // the client's
	BodyLength int64         // bytes; -1 = chunked; NoBody = no body
	AdmittedAt int64         // unix nanoseconds for X-Proxy-Admitted-At; 0 = do not send it
	Credential *credential.Credential
	Filter     *Filter // of Fields; made for the same credential
	IDHeader   string  // the field that gets RequestID; empty = none does
	RequestID  []byte
	Via        string // our entry, from Via; empty = the field is not sent
	// TraceParent takes the place of the caller's, if the provider may see one; nil = the
	// caller's fields pass as they came.
	TraceParent []byte
	NewTrace    bool // TraceParent is of a trace that the caller knows nothing of
	NoKeyHeader bool // a key that belongs in a header field is left out
}

// NoBody is the BodyLength of a request that has none.
const NoBody = -2

// AppendHead appends the request line and header section. The client's bytes
// after the prefix go upstream unchanged, apart from query parameters that the
// credential uses.
func AppendHead(dst []byte, r *Request) []byte {
	dst = append(append(dst, r.Method...), ' ')
	dst = appendTarget(dst, r)
	dst = append(dst, " HTTP/1.1\r\nHost: "...)
	dst = append(append(dst, r.Host...), '\r', '\n')
	dst = appendFields(dst, r)
	if r.IDHeader != "" {
		dst = append(append(dst, r.IDHeader...), ':', ' ')
		dst = append(append(dst, r.RequestID...), '\r', '\n')
	}
	dst = appendVia(dst, r.Fields, r.Via)
	if !r.NoKeyHeader {
		dst = append(dst, r.Credential.HeaderFor(r.Path)...)
	}
	switch {
	case r.BodyLength >= 0:
		dst = append(dst, "Content-Length: "...)
		dst = strconv.AppendInt(dst, r.BodyLength, 10)
		dst = append(dst, '\r', '\n')
	case r.BodyLength != NoBody:
		dst = append(dst, "Transfer-Encoding: chunked\r\n"...)
	}
	if r.AdmittedAt != 0 {
		dst = append(dst, "X-Proxy-Admitted-At: "...)
		dst = strconv.AppendInt(dst, r.AdmittedAt, 10)
		dst = append(dst, '\r', '\n')
	}
	return append(dst, '\r', '\n')
}

func appendTarget(dst []byte, r *Request) []byte {
	start := len(dst)
	dst = append(dst, r.BasePath...)
	dst = r.Credential.AppendPath(dst, r.Path)
	if len(dst) == start {
		dst = append(dst, '/')
	}
	mark := len(dst)
	dst = AppendQuery(dst, r.Query, r.Credential)
	if len(r.Credential.Query) > 0 {
		separator := byte('?')
		if len(dst) > mark {
			separator = '&'
		}
		dst = append(append(dst, separator), r.Credential.Query...)
	}
	return dst
}

// AppendQuery appends the client's query as the provider sees it, question mark
// included: without the parameters that the credential uses. Where the credential's
// own parameter follows, a query of which nothing is left is as none.
func AppendQuery(dst, query []byte, c *credential.Credential) []byte {
	if query == nil {
		return dst
	}
	mark := len(dst)
	dst = appendWithout(append(dst, '?'), query, c)
	if len(dst) == mark+1 && (len(c.Query) > 0 || len(query) > 0) {
		return dst[:mark]
	}
	return dst
}

// appendWithout copies the query without the parameters that may hold a key, however the
// name is escaped. Both "&" and ";" end a parameter: an upstream may split at
// either, and must not find a second key behind the one that it splits at.
func appendWithout(dst, query []byte, c *credential.Credential) []byte {
	if c.StripParam == "" && c.StripOthers.Params == nil {
		return append(dst, query...)
	}
	start, kept := 0, false
	for i := 0; i <= len(query); i++ {
		if i < len(query) && query[i] != '&' && query[i] != ';' {
			continue
		}
		if part := query[start:i]; !isKeyParam(part, c) {
			if kept {
				dst = append(dst, query[start-1]) // the separator before it
			}
			dst, kept = append(dst, part...), true
		}
		start = i + 1
	}
	return dst
}

func isKeyParam(part []byte, c *credential.Credential) bool {
	name, _, _ := bytes.Cut(part, []byte("="))
	if bytes.IndexByte(name, '%') >= 0 {
		plain, err := url.QueryUnescape(string(name)) // allocates; escaped names are rare
		if err != nil {
			return false
		}
		name = []byte(plain)
	}
	return c.StripParam != "" && string(name) == c.StripParam || c.StripOthers.HasParam(name)
}
