package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/files/secretfile"
)

func newCertificates(o *Options) secretfile.Certificates {
	return secretfile.Certificates{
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

// natsConfig lacks the authorities, which the bus asks for at each connection.
func natsConfig(c secretfile.Certificates) *tls.Config {
	client := &tls.Config{MinVersion: tls.VersionTLS12}
	if c.NATS.Cert != "" {
		client.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return c.NATS.Certificate(), nil }
	}
	return client
}

// clientExpiry is when the certificates for providers expire, by name.
func clientExpiry(doc *config.Document, files *secretfile.Watcher, before map[string]time.Time) map[string]time.Time {
	expiry := map[string]time.Time{}
	for name, p := range doc.Providers {
		if p.TLS == nil || p.TLS.CertFile == "" {
			continue
		}
		pair, err := files.KeyPair(p.TLS.CertFile, p.TLS.KeyFile)
		name = "providers." + name
		if err == nil {
			expiry[name] = pair.Leaf.NotAfter
		} else if previous, known := before[name]; known {
			expiry[name] = previous // It stays in use during a renewal.
		}
	}
	return expiry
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
