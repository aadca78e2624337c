package rig

import (
	"encoding/pem"
	"os"
	"path/filepath"
)

// WriteTrusted writes a certificate, given as DER, to a file in dir. A process trusts it if
// SSL_CERT_FILE names that file.
func WriteTrusted(dir string, certificate []byte) (file string, err error) {
	file = filepath.Join(dir, "trusted.pem")
	return file, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), 0o600)
}
