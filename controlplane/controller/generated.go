package controller

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"

	"apiproxy.internal/shared/cli/localtoken"
	"apiproxy.internal/shared/files/durable"
	"apiproxy.internal/shared/files/plain"
	"apiproxy.internal/shared/files/secretfile"
)

// Several controllers must share their secrets, so only a single one can generate them.

func (o *Options) generatesAdminToken() bool { return o.lacksAdminToken() && !o.several() }

func (o *Options) lacksAdminToken() bool {
	return o.GeneratesSecrets && o.AdminToken == "" && o.AdminTokenFile == "" && o.TokensFile == ""
}

// validateAdminToken refuses a controller that may be one of several and has no token, because every local
// program would be its admin.
func (o *Options) validateAdminToken() error {
	if o.several() && o.lacksAdminToken() {
		return errors.New("with --cluster-peers or --nats-url, a controller needs an admin token; give all controllers the same one, by --admin-token-file or APIPROXY_ADMIN_TOKEN")
	}
	return nil
}

// generatesNATSSecret is false with NATSCA, because nodes then log in by their certificates.
func (o *Options) generatesNATSSecret() bool {
	return o.GeneratesSecrets && !o.several() && o.NATSSecret == "" && o.NATSCA == ""
}

// generatedSecrets is what a process knows of the admin token that it has generated.
type generatedSecrets struct {
	hasToken   bool
	tokenError error  // why the token could not be stored
	withdraw   func() // see localtoken.Announce; it may be nil
}

// generateSecrets completes the options with the secrets that the data directory keeps.
func (p *process) generateSecrets() (err error) {
	o := &p.options
	if o.generatesNATSSecret() {
		o.NATSSecretFile = filepath.Join(o.DataDir, "nats-secret")
		if o.NATSSecret, err = keepSecret(o.NATSSecretFile); err != nil {
			return fmt.Errorf("cannot keep the nodes' secret in the data directory: %w; check --data-dir and its owner, or set --nats-secret-file", err)
		}
	}
	if o.generatesAdminToken() {
		p.generated.hasToken = true
		path := filepath.Join(o.DataDir, localtoken.File)
		o.AdminToken, p.generated.tokenError = keepSecret(path)
		if p.generated.tokenError == nil {
			o.AdminTokenFile = path
		} else { // On a full disk the proxy still serves, with a token that nobody knows.
			o.AdminToken = rand.Text()
		}
	}
	return nil
}

// keepSecret returns the secret in a file, which it writes first if that is missing or empty.
func keepSecret(path string) (string, error) {
	text, err := secretfile.Read(path, secretfile.MaxSecret)
	if secret := plain.Trim(string(text)); secret != "" || (err != nil && !errors.Is(err, fs.ErrNotExist)) {
		return secret, err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return "", err
	}
	secret := rand.Text()
	return secret, durable.Write(path, []byte(secret+"\n"), 0o600)
}

// announceToken tells the operator's commands where the generated token is. The port must be open.
func (p *process) announceToken() {
	g := &p.generated
	if !g.hasToken {
		return
	}
	if g.tokenError != nil {
		p.log.Warn("cannot keep an admin token in the data directory, so nobody can make changes", "error", g.tokenError.Error(),
			"remedy", "correct that and restart, or set --admin-token-file")
		return
	}
	listen, err := netip.ParseAddrPort(p.main.Addr().String())
	if err == nil {
		g.withdraw, err = localtoken.Announce(p.options.DataDir, listen)
	}
	if err != nil {
		p.log.Warn("commands may not find the admin token", "error", err.Error(), "remedy", "pass them --token-file "+p.options.AdminTokenFile)
	}
}

// AdminTokenFile is the file with the admin token, given or generated. It may be empty.
func (p *process) AdminTokenFile() string { return p.options.AdminTokenFile }
