package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/secretfile"
)

// certificates are those of Listen and of the connections to NATS. A replacement applies to the
// connections that come after it. They are independent of the configuration, so that a bad one
// never blocks a revision.
type certificates struct {
	listen, nats *secretfile.TLS
}

func newCertificates(o *Options) certificates {
	return certificates{
		listen: &secretfile.TLS{Cert: o.TLSCert, Key: o.TLSKey},
		nats:   &secretfile.TLS{CA: o.NATSCA, Cert: o.NATSCert, Key: o.NATSKey},
	}
}

// load reads the files now.
func (c certificates) load() error {
	var errs []error
	if err := c.listen.Load(); err != nil {
		errs = append(errs, fmt.Errorf("cannot use the TLS certificate: %w; check --tls-cert and --tls-key", err))
	}
	if err := c.nats.Load(); err != nil {
		errs = append(errs, fmt.Errorf("cannot use the TLS files for NATS: %w; check --nats-tls-ca, --nats-tls-cert and --nats-tls-key", err))
	}
	return errors.Join(errs...)
}

// listenConfig is nil without a certificate.
func (c certificates) listenConfig(minimum string) *tls.Config {
	if c.listen.Certificate() == nil {
		return nil
	}
	return &tls.Config{
		MinVersion:     tlsVersions[minimum],
		NextProtos:     []string{"http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.listen.Certificate(), nil },
	}
}

// natsConfig lacks the authorities, which the bus asks for at each connection.
func (c certificates) natsConfig() *tls.Config {
	client := &tls.Config{MinVersion: tls.VersionTLS12}
	if c.nats.Cert != "" {
		client.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return c.nats.Certificate(), nil }
	}
	return client
}

// followCertificate applies renewals until ctx ends.
func (n *Node) followCertificate(ctx context.Context, name string, files *secretfile.TLS) {
	files.Run(ctx, func(err error) {
		if err != nil {
			n.log.Warn("the changed TLS files cannot be used; the previous ones stay in force", "certificate", name, "error", err.Error())
		} else {
			n.log.Info("TLS files replaced", "certificate", name)
		}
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
	inventory.Certificates = n.certificateExpiry(p)
	next.inventory = &inventory
	n.current.Store(&next)
}

// certificateExpiry is when the certificates that this node shows expire, by name.
func (n *Node) certificateExpiry(p *published) map[string]time.Time {
	expiry := map[string]time.Time{}
	maps.Copy(expiry, p.clientCertificates)
	for name, files := range map[string]*secretfile.TLS{"listen": n.certificates.listen, "nats": n.certificates.nats} {
		if pair := files.Certificate(); pair != nil {
			expiry[name] = pair.Leaf.NotAfter
		}
	}
	return expiry
}

// clientCertificateExpiry is when the certificates for providers expire, by name.
func (n *Node) clientCertificateExpiry(doc *config.Document) map[string]time.Time {
	expiry := map[string]time.Time{}
	for name, p := range doc.Providers {
		if p.TLS == nil || p.TLS.CertFile == "" {
			continue
		}
		pair, err := n.state.Files().KeyPair(p.TLS.CertFile, p.TLS.KeyFile)
		name = "providers." + name
		if err == nil {
			expiry[name] = pair.Leaf.NotAfter
		} else if previous, known := n.inForce().clientCertificates[name]; known {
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
