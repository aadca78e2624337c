package cli

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"

	"apiproxy.internal/shared/files/plain"
	"apiproxy.internal/shared/files/secretfile"
)

// Secret reads a secret from the file that the flag --<name>-file names or, if
// path is empty, from the variable of --<name>; empty if there is neither. Byte-order
// marks, blanks and line ends around it are not part of it. The error holds neither
// the secret nor the path.
func Secret(name, path string, lookup func(string) (string, bool)) (string, error) {
	if path == "" {
		value, _ := lookup(EnvName(name))
		return plain.Trim(value), nil
	}
	data, err := secretfile.Read(path, secretfile.MaxSecret)
	if err != nil {
		if detail, ok := errors.AsType[*fs.PathError](err); ok {
			err = detail.Err // the path may be the secret, given in the wrong place
		}
		return "", fmt.Errorf("--%s-file: cannot read the file: %w", name, err)
	}
	secret := plain.Trim(string(data))
	if secret == "" {
		return "", fmt.Errorf("--%s-file: the file is empty; write the secret into it", name)
	}
	return secret, nil
}

// ClientTLS is how to connect to a server whose certificate is signed by ca,
// showing the certificate cert. All three are PEM files; cert and key may be
// empty together, and so may ca for the authorities of the system. It is nil if
// all are empty. flags is the common beginning of the flags' names, for errors.
func ClientTLS(flags, ca, cert, key string) (*tls.Config, error) {
	if ca == "" && cert == "" && key == "" {
		return nil, nil
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca != "" {
		pool, err := secretfile.Authorities(ca)
		if err != nil {
			return nil, fmt.Errorf("--%s-ca: %w", flags, err)
		}
		c.RootCAs = pool
	}
	if (cert == "") != (key == "") {
		return nil, errors.New("--" + flags + "-cert and --" + flags + "-key must be set together; set both or neither")
	}
	if cert != "" {
		pair, err := secretfile.KeyPair(cert, key)
		if err != nil {
			return nil, fmt.Errorf("--%s-cert: %w", flags, err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}
