package forward

import (
	"bytes"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

// viaName begins the name by which a cluster calls itself in Via (RFC 9110 §7.6.3).
// Its id follows.
const viaName = "api-proxy-"

// Via is what the nodes of the cluster with that id add to Via.
func Via(id string) string { return "1.1 " + viaName + id }

// Loops reports whether a Via value holds entry, which Via made: the request has been
// at this cluster before.
func Loops(value []byte, entry string) bool {
	for len(value) > 0 {
		var item []byte
		if item, value = http1.NextItem(value); len(item) == len(entry) && bytes.EqualFold(item, []byte(entry)) {
			return true
		}
	}
	return false
}

// appendVia writes the Via field of a request: the entries of other clusters of this
// software that the caller's has, so that a loop over several is found, and our own.
// All other entries tell which way the request came, and stay here.
func appendVia(dst []byte, fields []http1.Field, entry string) []byte {
	if entry == "" {
		return dst
	}
	dst = append(dst, "Via: "...)
	for i := range fields {
		if !http1.EqualFold(fields[i].Name, "via") {
			continue
		}
		for list := fields[i].Value; len(list) > 0; {
			var item []byte
			if item, list = http1.NextItem(list); isCluster(item) {
				dst = append(append(dst, item...), ", "...)
			}
		}
	}
	return append(append(dst, entry...), '\r', '\n')
}

// isCluster accepts `1.1 api-proxy-<id>` and nothing around it.
func isCluster(item []byte) bool {
	const before = "1.1 " + viaName
	return len(item) > len(before) && hasPrefixFold(item, before) && http1.IsToken(item[len(before):])
}
