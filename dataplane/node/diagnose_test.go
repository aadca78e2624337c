package node

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"strings"
	"testing"

	outbound "apiproxy.internal/dataplane/internal/upstream"
)

func TestDiagnoseNamesTheHostsEntryOfAWorkingConnection(t *testing.T) {
	for _, c := range []struct {
		host, issuer string
		warns, fails bool
	}{
		{"api.example", "API Proxy ABCDEFGHIJKLMNOP", false, true},
		{"api.example", "Other", true, false},
		{"localhost", "Other", false, false},
	} {
		var out strings.Builder
		target := outbound.Target{Scheme: "https", Addr: c.host + ":443"}
		chain := []*x509.Certificate{{Issuer: pkix.Name{CommonName: c.issuer}}}
		err := reportMisdirection(&out, target, &net.TCPAddr{IP: net.IPv6loopback}, chain)
		if (err != nil) != c.fails || strings.Contains(out.String(), "hosts entry") != c.warns {
			t.Errorf("%+v: %q, %v", c, out.String(), err)
		}
	}
}
