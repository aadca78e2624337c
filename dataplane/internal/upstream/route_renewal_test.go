package upstream

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/testkit/certtest"
)

func TestRouteKeepsItsCertificateDuringARenewal(t *testing.T) {
	dir := t.TempDir()
	route := func(name string, cert, key []byte) Route {
		files := &config.UpstreamTLS{CertFile: filepath.Join(dir, name+".crt"), KeyFile: filepath.Join(dir, name+".key")}
		for path, text := range map[string][]byte{files.CertFile: cert, files.KeyFile: key} {
			if err := os.WriteFile(path, text, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		return NewRoute(&config.Document{Providers: map[string]config.Provider{"p": {TLS: files}}}, "p", os.LookupEnv, nil)
	}
	oldCert, oldKey := certtest.PEM(certtest.Issue(x509.Certificate{}, nil))
	newCert, newKey := certtest.PEM(certtest.Issue(x509.Certificate{}, nil))
	old := route("client", oldCert, oldKey)
	for name, c := range map[string]struct {
		route       Route
		kept, fails bool
	}{
		"half renewed": {route("client", newCert, oldKey), true, false},
		"renewed":      {route("client", newCert, newKey), false, false},
		"revoked":      {route("client", oldCert, nil), false, true},
		"other files":  {route("other", newCert, oldKey), false, true},
	} {
		got := c.route.KeepingTLS(old)
		if (got == old) != c.kept || (got.Problems() != nil) != c.fails {
			t.Errorf("%s: kept %t, problems %v", name, got == old, got.Problems())
		}
	}
}
