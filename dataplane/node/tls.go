package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"

	"apiproxy.internal/dataplane/internal/nodeparts/certs"
	"apiproxy.internal/shared/secretfile"
)

func newCertificates(o *Options) certs.Files {
	return certs.Files{
		Listen: &secretfile.TLS{Cert: o.TLSCert, Key: o.TLSKey},
		NATS:   &secretfile.TLS{CA: o.NATSCA, Cert: o.NATSCert, Key: o.NATSKey},
	}
}

// followCertificates applies renewals until ctx ends.
func (n *Node) followCertificates(ctx context.Context) {
	n.certificates.Follow(ctx, n.log, func() {
		n.reloading.Lock()
		defer n.reloading.Unlock()
		n.reportCertificates()
	})
}

// reportCertificates brings the inventory up to date for the controller. The caller holds reloading.
func (n *Node) reportCertificates() {
	p := n.current.Load()
	if p == nil {
		return
	}
	next, inventory := *p, *p.inventory
	inventory.Certificates = n.certificates.Expiry(p.clientCertificates)
	next.inventory = &inventory
	n.current.Store(&next)
}

var tlsVersions = map[string]uint16{"1.2": tls.VersionTLS12, "1.3": tls.VersionTLS13}

func (o *Options) hasNATSFiles() bool { return o.NATSCA != "" || o.NATSCert != "" }

func (o *Options) hasNATSTLS() bool { return o.NATSTLS != nil || o.hasNATSFiles() }

func (o *Options) validateTLS() error {
	var errs []error
	if (o.TLSCert == "") != (o.TLSKey == "") {
		errs = append(errs, errors.New("--tls-cert and --tls-key must be set together; set both or neither"))
	}
	if (o.NATSCert == "") != (o.NATSKey == "") {
		errs = append(errs, errors.New("--nats-tls-cert and --nats-tls-key must be set together; set both or neither"))
	}
	if tlsVersions[o.TLSMin] == 0 {
		errs = append(errs, fmt.Errorf("--tls-min %q: use 1.2 or 1.3", o.TLSMin))
	}
	return errors.Join(errs...)
}
