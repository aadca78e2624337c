// Package certs has the certificates that a node shows, and follows their renewals.
//
// A replacement applies to the connections that come after it. The files are independent of the
// configuration, so that a bad one never blocks a revision.
package certs

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/secretfile"
)

// Files are those of the main port and of the connections to NATS.
type Files struct {
	Listen, NATS *secretfile.TLS
}

func (c Files) byName() map[string]*secretfile.TLS {
	return map[string]*secretfile.TLS{"listen": c.Listen, "nats": c.NATS}
}

// Load reads the files now.
func (c Files) Load() error {
	var errs []error
	if err := c.Listen.Load(); err != nil {
		errs = append(errs, fmt.Errorf("cannot use the TLS certificate: %w; check --tls-cert and --tls-key", err))
	}
	if err := c.NATS.Load(); err != nil {
		errs = append(errs, fmt.Errorf("cannot use the TLS files for NATS: %w; check --nats-tls-ca, --nats-tls-cert and --nats-tls-key", err))
	}
	return errors.Join(errs...)
}

// ListenConfig is nil without a certificate.
func (c Files) ListenConfig(minVersion uint16) *tls.Config {
	if c.Listen.Certificate() == nil {
		return nil
	}
	return &tls.Config{
		MinVersion:     minVersion,
		NextProtos:     []string{"http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.Listen.Certificate(), nil },
	}
}

// NATSConfig lacks the authorities, which the bus asks for at each connection.
func (c Files) NATSConfig() *tls.Config {
	client := &tls.Config{MinVersion: tls.VersionTLS12}
	if c.NATS.Cert != "" {
		client.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return c.NATS.Certificate(), nil }
	}
	return client
}

// Follow applies renewals until ctx ends, and calls changed after each.
func (c Files) Follow(ctx context.Context, log *slog.Logger, changed func()) {
	var watchers sync.WaitGroup
	for name, files := range c.byName() {
		report := func(err error) {
			if err != nil {
				log.Warn("the changed TLS files cannot be used; the previous ones stay in force", "certificate", name, "error", err.Error())
			} else {
				log.Info("TLS files replaced", "certificate", name)
			}
			changed()
		}
		watchers.Go(func() { files.Run(ctx, report) })
	}
	watchers.Wait()
}

// Expiry is when the certificates that this node shows expire, by name.
func (c Files) Expiry(forProviders map[string]time.Time) map[string]time.Time {
	expiry := map[string]time.Time{}
	maps.Copy(expiry, forProviders)
	for name, files := range c.byName() {
		if pair := files.Certificate(); pair != nil {
			expiry[name] = pair.Leaf.NotAfter
		}
	}
	return expiry
}

// ClientExpiry is when the certificates for providers expire, by name.
func ClientExpiry(doc *config.Document, files *secretfile.Watcher, before map[string]time.Time) map[string]time.Time {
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
