package upstream

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// A hosts entry that was meant for an application behind "apiproxy intercept" can mislead a node too.
// Explanations and the command "providers test" recognize these details by the words "hosts entry".
const (
	removeEntry      = "; remove the hosts entry or network alias for that name from the node, and give it only to the application"
	leadsToIntercept = "the provider's name leads the node to apiproxy intercept" + removeEntry
	leadsToLoopback  = "the provider's name leads the node to a loopback address; unless that is intended, remove the node's hosts entry for that name"
)

// interceptIssuer matches the name of each authority that "apiproxy intercept" creates.
var interceptIssuer = regexp.MustCompile(`^API Proxy [A-Z2-7]{16}$`)

// Misdirection says how the target's name has led to peer, with these certificates, and not to the
// provider. It is empty if nothing suggests that. isCertain is false for a loopback address,
// where an operator may run a tunnel or a mock.
func (t Target) Misdirection(peer net.Addr, chain []*x509.Certificate) (detail string, isCertain bool) {
	if _, proxied, _ := t.FirstHop(); proxied || t.isExplicitAddress() {
		return "", false
	}
	if slices.ContainsFunc(chain, isOfIntercept) {
		return leadsToIntercept, true
	}
	if tcp, ok := peer.(*net.TCPAddr); ok && tcp.IP.IsLoopback() {
		return leadsToLoopback, false
	}
	return "", false
}

func isOfIntercept(c *x509.Certificate) bool {
	return interceptIssuer.MatchString(c.Issuer.CommonName)
}

// isExplicitAddress reports whether the upstream is written as an IP address or as localhost.
func (t Target) isExplicitAddress() bool {
	host, _, _ := net.SplitHostPort(t.Addr)
	_, err := netip.ParseAddr(host)
	return err == nil || strings.HasSuffix("."+strings.ToLower(strings.TrimSuffix(host, ".")), ".localhost")
}

// misdirectionOf finds the certificates, and the address of a failed dial, in the error.
func (t Target) misdirectionOf(peer net.Addr, err error) (detail string, isCertain bool) {
	if dial, ok := errors.AsType[*net.OpError](err); ok && peer == nil {
		peer = dial.Addr
	}
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return t.Misdirection(peer, rejected.UnverifiedCertificates)
	}
	return t.Misdirection(peer, nil)
}
