package broker

import (
	"crypto/tls"
	"errors"

	"apiproxy.internal/shared/security/link"
)

var errOtherSecret = errors.New("the client has another secret")

// linkTLS is for a server that proves knowledge of the secret whose server name the client asks
// for. Other clients get no certificate, and refused is called for them.
func linkTLS(keys func() []*link.Key, refused func()) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		SessionTicketsDisabled: true, // A resumed session would outlive its secret.
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			for _, key := range keys() {
				if own := key.TLS(); same(own.ServerName, hello.ServerName) {
					return &own.Certificates[0], nil
				}
			}
			refused()
			return nil, errOtherSecret
		},
	}
}

// routeTLS is for both ends of a connection between controllers, which verify each other.
func routeTLS(secret string) *tls.Config {
	key := link.NewKey("routes\x00" + secret) // The prefix keeps the credentials apart from those of the nodes' link.
	own := key.TLS()
	c := linkTLS(func() []*link.Key { return []*link.Key{key} }, func() {})
	c.ServerName, c.RootCAs = own.ServerName, own.RootCAs
	c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, own.RootCAs
	// With Certificates, the server would show the certificate to a client that asks for no name.
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &own.Certificates[0], nil }
	return c
}
