package upstream

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestRouteKeepsItsCertificateDuringARenewal(t *testing.T) {
	dir := t.TempDir()
	issue := func() (cert, key []byte) {
		public, private, _ := ed25519.GenerateKey(rand.Reader)
		template := &x509.Certificate{SerialNumber: big.NewInt(1)}
		certDER, _ := x509.CreateCertificate(rand.Reader, template, template, public, private)
		keyDER, _ := x509.MarshalPKCS8PrivateKey(private)
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
	}
	route := func(name string, cert, key []byte) Route {
		files := &config.UpstreamTLS{CertFile: filepath.Join(dir, name+".crt"), KeyFile: filepath.Join(dir, name+".key")}
		for path, text := range map[string][]byte{files.CertFile: cert, files.KeyFile: key} {
			if err := os.WriteFile(path, text, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		return NewRoute(&config.Document{Providers: map[string]config.Provider{"p": {TLS: files}}}, "p", os.LookupEnv, nil)
	}
	oldCert, oldKey := issue()
	newCert, newKey := issue()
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
