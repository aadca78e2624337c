package clientaddr

import (
	"bytes"
	"net/netip"
	"slices"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

// clientFields are the header fields in which proxies and tunnels list the addresses of their clients.
var clientFields = [...]string{"x-forwarded-for", "x-real-ip", "cf-connecting-ip", "true-client-ip", "x-client-ip", "x-envoy-external-address"}

// IsLocal reports whether a request comes from this machine: the peer is on loopback, and so is each
// client that it names. Any peer is believed here, because a named client can only take rights away.
func IsLocal(peer netip.Addr, fields []http1.Field) bool {
	return normal(peer).IsLoopback() && !slices.ContainsFunc(fields, namesOtherMachine)
}

func namesOtherMachine(f http1.Field) bool {
	if http1.EqualFold(f.Name, "forwarded") { // RFC 7239
		for pair := range bytes.FieldsFuncSeq(f.Value, func(r rune) bool { return r == ',' || r == ';' }) {
			name, value, _ := bytes.Cut(bytes.TrimSpace(pair), []byte("="))
			if http1.EqualFold(name, "for") && isOtherMachine(bytes.Trim(value, `"`)) {
				return true
			}
		}
	}
	for _, name := range clientFields {
		if !http1.EqualFold(f.Name, name) {
			continue
		}
		for list := f.Value; list != nil; {
			var client []byte
			client, list = lastItem(list)
			if isOtherMachine(client) {
				return true
			}
		}
	}
	return false
}

// isOtherMachine is also true for a client whose address is withheld, such as "unknown".
func isOtherMachine(client []byte) bool {
	if len(client) == 0 || http1.EqualFold(client, "localhost") || string(client) == "unix:" { // nginx names a local socket so.
		return false
	}
	addr, ok := parse(client)
	return !ok || !addr.IsLoopback()
}
