package controller

import (
	"crypto/tls"
	"net"
	"time"

	"apiproxy.internal/shared/files/secretfile"
	"apiproxy.internal/shared/status"
)

func newCertificates(o *Options) secretfile.Certificates {
	return secretfile.Certificates{
		Listen: &secretfile.TLS{Cert: o.TLSCert, Key: o.TLSKey},
		NATS:   &secretfile.TLS{CA: o.NATSCA, Cert: o.NATSCert, Key: o.NATSKey},
	}
}

// natsFiles is nil if NATS has no TLS files.
func (p *process) natsFiles() *secretfile.TLS {
	if files := p.certificates.NATS; files.CA != "" || files.Cert != "" || files.Key != "" {
		return files
	}
	return nil
}

// withTLS speaks TLS if there is a certificate.
func (p *process) withTLS(l net.Listener) net.Listener {
	if config := p.certificates.ListenConfig(tlsVersions[p.options.TLSMin], "h2", "http/1.1"); config != nil {
		return tls.NewListener(l, config)
	}
	return l
}

// reloadCertificates logs its error. The caller goes on, because a bad certificate must not block a revision.
func (p *process) reloadCertificates() error {
	err := p.certificates.Load()
	if err != nil {
		p.log.Error("TLS files not reloaded; the previous ones stay in force", "error", err.Error())
	}
	return err
}

// certificateAdvice lists the certificates of this controller and of its followers that expire soon.
func (c *Controller) certificateAdvice(now time.Time) []status.Problem {
	all := status.CertificateAdvice(now, "controller", c.certificates.Expiry(nil))
	if followers := c.lastFollowers.Load(); followers != nil {
		for _, f := range *followers {
			all = append(all, status.CertificateAdvice(now, f.Controller, f.Certificates)...)
		}
	}
	return all
}
