package controller

import (
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"apiproxy.internal/shared/secretfile"
	"apiproxy.internal/shared/status"
)

// certificates are those of Listen and of NATS. A replacement applies to the connections that
// come after it.
type certificates struct {
	listen, nats *secretfile.TLS
}

func newCertificates(o *Options) certificates {
	return certificates{
		listen: &secretfile.TLS{Cert: o.TLSCert, Key: o.TLSKey},
		nats:   &secretfile.TLS{CA: o.NATSCA, Cert: o.NATSCert, Key: o.NATSKey},
	}
}

func (c certificates) byName() map[string]*secretfile.TLS {
	return map[string]*secretfile.TLS{"listen": c.listen, "nats": c.nats}
}

// load reads the files now.
func (c certificates) load() error {
	listenErr, natsErr := c.listen.Load(), c.nats.Load()
	switch {
	case listenErr != nil:
		return fmt.Errorf("cannot use the TLS certificate: %w; check --tls-cert and --tls-key", listenErr)
	case natsErr != nil:
		return fmt.Errorf("cannot use the TLS files for NATS: %w; check --nats-tls-cert, --nats-tls-key and --nats-tls-ca", natsErr)
	}
	return nil
}

// forNATS is nil if NATS has no TLS files.
func (c certificates) forNATS() *secretfile.TLS {
	if c.nats.CA == "" && c.nats.Cert == "" && c.nats.Key == "" {
		return nil
	}
	return c.nats
}

// expiry is when the certificates expire, by name.
func (c certificates) expiry() map[string]time.Time {
	all := map[string]time.Time{}
	for name, files := range c.byName() {
		if pair := files.Certificate(); pair != nil {
			all[name] = pair.Leaf.NotAfter
		}
	}
	return all
}

// listener speaks TLS if there is a certificate.
func (c certificates) listener(l net.Listener, minimum string) net.Listener {
	if c.listen.Certificate() == nil {
		return l
	}
	return tls.NewListener(l, &tls.Config{
		MinVersion:     tlsVersions[minimum],
		NextProtos:     []string{"h2", "http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.listen.Certificate(), nil },
	})
}

// followCertificates applies renewals until the process ends.
func (p *process) followCertificates() {
	for name, files := range p.certificates.byName() {
		p.polling.begin(func() {
			files.Run(p.polling.running, func(err error) {
				if err != nil {
					p.log.Warn("the changed TLS files cannot be used; the previous ones stay in force", "certificate", name, "error", err.Error())
					return
				}
				p.log.Info("TLS files replaced", "certificate", name)
			})
		})
	}
}

// reloadCertificates logs its error. The caller goes on, because a bad certificate must not block a revision.
func (p *process) reloadCertificates() error {
	err := p.certificates.load()
	if err != nil {
		p.log.Error("TLS files not reloaded; the previous ones stay in force", "error", err.Error())
	}
	return err
}

// certificateAdvice lists the certificates of this controller and of its followers that expire soon.
func (c *Controller) certificateAdvice(now time.Time) []status.Problem {
	all := status.CertificateAdvice(now, "controller", c.certificates.expiry())
	if followers := c.lastFollowers.Load(); followers != nil {
		for _, f := range *followers {
			all = append(all, status.CertificateAdvice(now, f.Controller, f.Certificates)...)
		}
	}
	return all
}
