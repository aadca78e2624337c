package secretfile

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"
)

// Certificates are the files of a program's port and of its connections to NATS. A replacement applies to the
// connections that come after it. They are independent of the configuration, so that a bad one never blocks a revision.
type Certificates struct {
	Listen, NATS *TLS
}

func (c Certificates) byName() map[string]*TLS {
	return map[string]*TLS{"listen": c.Listen, "nats": c.NATS}
}

// Load reads the files now.
func (c Certificates) Load() error {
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
func (c Certificates) ListenConfig(minVersion uint16, protocols ...string) *tls.Config {
	if c.Listen.Certificate() == nil {
		return nil
	}
	return &tls.Config{
		MinVersion:     minVersion,
		NextProtos:     protocols,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.Listen.Certificate(), nil },
	}
}

// Follow applies renewals until ctx ends, and calls changed after each.
func (c Certificates) Follow(ctx context.Context, log *slog.Logger, changed func()) {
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

// Expiry is when the certificates expire, by name. It includes others, which may be nil.
func (c Certificates) Expiry(others map[string]time.Time) map[string]time.Time {
	expiry := map[string]time.Time{}
	maps.Copy(expiry, others)
	for name, files := range c.byName() {
		if pair := files.Certificate(); pair != nil {
			expiry[name] = pair.Leaf.NotAfter
		}
	}
	return expiry
}
