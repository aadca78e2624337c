package broker

import (
	"crypto/tls"
	"net"
	"testing"

	"apiproxy.internal/shared/security/link"
)

// handshake reports whether both ends accept each other, and whether the client saw a certificate.
func handshake(t *testing.T, client, server *tls.Config) (accepted, shown bool) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	near := must(net.Dial("tcp", listener.Addr().String()))
	defer near.Close()
	far := must(listener.Accept())
	served := make(chan error, 1)
	go func() {
		defer far.Close()
		served <- tls.Server(far, server).HandshakeContext(within(t))
	}()
	conn := tls.Client(near, client)
	err := conn.HandshakeContext(within(t))
	return <-served == nil && err == nil, len(conn.ConnectionState().PeerCertificates) > 0
}

func TestOnlyHoldersOfTheSecretCompleteAHandshake(t *testing.T) {
	own, other := link.NewKey("own"), link.NewKey("other")
	nodes := linkTLS(func() []*link.Key { return []*link.Key{own} }, func() {})
	route := routeTLS("own")
	for name, test := range map[string]struct {
		client, server  *tls.Config
		accepted, shown bool
	}{
		"a node":                               {own.TLS(), nodes, true, true},
		"a node with another secret":           {other.TLS(), nodes, false, false},
		"a server that ignores the name":       {own.TLS(), other.TLS(), false, false},
		"a client that names no server":        {&tls.Config{InsecureSkipVerify: true}, nodes, false, false},
		"a controller":                         {route, route, true, true},
		"a node at the routes' port":           {own.TLS(), route, false, false},
		"a route that names no server":         {&tls.Config{InsecureSkipVerify: true}, route, false, false},
		"a route with the name and no own key": {&tls.Config{InsecureSkipVerify: true, ServerName: route.ServerName}, route, false, true},
	} {
		if accepted, shown := handshake(t, test.client, test.server); accepted != test.accepted || shown != test.shown {
			t.Errorf("%s: accepted %v, certificate shown %v", name, accepted, shown)
		}
	}
}
