package intercept

import (
	"crypto/sha1" //nolint:gosec // the checksum of the JKS format
	"crypto/tls"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"apiproxy.internal/shared/files/durable"
)

// BundleVariables name a PEM file of authorities. All but Node's replace the system's.
var BundleVariables = []string{"SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"}

// JavaVariable is followed by the path of ca.jks.
const JavaVariable = "JAVA_TOOL_OPTIONS=-Djavax.net.ssl.trustStore="

// MountAdvice is for clients that read none of the variables.
const MountAdvice = "PHP's curl and wget, mount ca.pem over the system's bundle (Debian: /etc/ssl/certs/ca-certificates.crt)"

var systemBundles = []string{"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"}

// WriteTrust writes ca.pem and, for Java, ca.jks. Beside the authority of cert, they have those
// that this process trusts, so that the application still reaches other hosts. dir is absolute.
func WriteTrust(dir string, cert tls.Certificate, lookup func(string) (string, bool)) error {
	var roots [][]byte
	for _, name := range BundleVariables {
		file, _ := lookup(name)
		if absolute, _ := filepath.Abs(file); absolute == filepath.Join(dir, "ca.pem") { // It may have an earlier authority.
			file = ""
		}
		if file == "" && name == "SSL_CERT_FILE" {
			found := slices.IndexFunc(systemBundles, func(f string) bool { _, err := os.Stat(f); return err == nil })
			file = systemBundles[max(found, 0)]
		}
		if file == "" {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			return fmt.Errorf("cannot read the trusted authorities; check %s: %w", name, err)
		}
		for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
			if block.Type == "CERTIFICATE" {
				roots = append(roots, block.Bytes)
			}
		}
	}
	roots = append(roots, cert.Certificate[len(cert.Certificate)-1])
	slices.SortFunc(roots, slices.Compare)
	roots = slices.CompactFunc(roots, slices.Equal)
	return errors.Join(
		durable.Write(filepath.Join(dir, "ca.jks"), javaStore(roots), 0o644),
		durable.Write(filepath.Join(dir, "ca.pem"), encode("CERTIFICATE", roots...), 0o644))
}

// javaStore returns a JKS file with Java's usual password. Java reads no PEM.
func javaStore(roots [][]byte) (file []byte) {
	const magic, version, trustedEntry = 0xfeedfeed, 2, 2
	numbers := func(n ...uint32) { file, _ = binary.Append(file, binary.BigEndian, n) }
	text := func(s string) { file = append(binary.BigEndian.AppendUint16(file, uint16(len(s))), s...) }
	numbers(magic, version, uint32(len(roots)))
	for i, der := range roots {
		numbers(trustedEntry)
		text(strconv.Itoa(i))
		numbers(0, 0) // the date
		text("X.509")
		numbers(uint32(len(der)))
		file = append(file, der...)
	}
	// The format's checksum begins with the password in UTF-16, and a fixed phrase.
	sum := sha1.Sum(append([]byte("\x00c\x00h\x00a\x00n\x00g\x00e\x00i\x00tMighty Aphrodite"), file...))
	return append(file, sum[:]...)
}
