// Package credential prepares a provider's secret so that adding it to a
// request is an append, and makes sure that the secret is seen nowhere else.
// A Credential is immutable and safe for simultaneous use.
package credential

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"

	"apiproxy.internal/dataplane/internal/identity"
	"apiproxy.internal/shared/config"
)

// Credential is what a provider's auth adds to a request and what it takes out
// of the client's. It never prints what it holds.
type Credential struct {
	// PathPrefix goes between the upstream's base path and the rest ("/v2/<key>").
	PathPrefix []byte
	// Query is one escaped "name=value", to be joined to the client's query.
	Query []byte
	// HeaderLine is a whole line with its CRLF.
	HeaderLine []byte

	// StripHeader and StripParam name, in lower case and as written, what the
	// client may not send because the credential uses it. Empty means none.
	StripHeader string
	StripParam  string
	// StripOthers are the other places from which the provider would take a key.
	StripOthers identity.KeyPlaces
	// PassAuthorization lets the client's own Authorization through.
	PassAuthorization bool

	secrets []string // for NewMask

	keyAfter [][]byte // path prefixes, without a last slash
	segment  string   // the key as it follows one of them

	bearerPaths [][]byte // path prefixes, without a last slash
	bearerLine  []byte   // replaces HeaderLine below them
}

// AppendPath appends the caller's path with the key in its place, if it has one there.
func (c *Credential) AppendPath(dst, path []byte) []byte {
	if at := c.keyPosition(path); at > 0 {
		dst = append(append(dst, path[:at]...), '/')
		return append(append(dst, c.segment...), path[at:]...)
	}
	return append(append(dst, c.PathPrefix...), path...)
}

// Fingerprint tells one secret from another, and nothing else of it: 32 bits of a hash.
// That of no credential is empty.
func (c *Credential) Fingerprint() string {
	if c == nil {
		return ""
	}
	h := sha256.New()
	for _, s := range c.secrets {
		_, _ = fmt.Fprintf(h, "%d %s", len(s), s)
	}
	return hex.EncodeToString(h.Sum(nil)[:4])
}

// SecretID identifies the secret however it is sent: 64 bits of a hash. It is empty without one.
func (c *Credential) SecretID() string {
	if c == nil || len(c.secrets) == 0 {
		return ""
	}
	secret := strings.Join(c.secrets[:min(len(c.secrets), 2)], "\x00") // a value, or a user and a password
	sum := sha256.Sum256([]byte("api-proxy secret id\x00" + strings.TrimSuffix(secret, "\x00")))
	return hex.EncodeToString(sum[:8])
}

const hidden = "credential(hidden)"

// String hides the secret.
func (Credential) String() string { return hidden }

// Format hides the secret from every verb of package fmt.
func (Credential) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, hidden) }

// MarshalText hides the secret from encoders and structured logs.
func (Credential) MarshalText() ([]byte, error) { return []byte(hidden), nil }

// Resolver fetches the secret that a reference names; see config.SecretRef.Resolve.
type Resolver func(config.SecretRef) (string, error)

// Compile prepares the credential of a. Every byte of a secret that resolve returns
// arrives at the provider. The error never holds a secret.
func Compile(a config.Auth, resolve Resolver) (*Credential, error) {
	switch a.Type {
	case config.AuthBasic:
		return compileBasic(a, resolve)
	case config.AuthHeader:
		return compileHeader(a, resolve)
	case config.AuthQuery:
		return compileQuery(a, resolve)
	case config.AuthPath:
		return compilePath(a, resolve)
	case config.AuthNone, "":
		return &Credential{PassAuthorization: a.PassAuthorization}, nil
	}
	return nil, fmt.Errorf("auth type %q is not known", a.Type)
}

func (resolve Resolver) secret(ref *config.SecretRef) (string, error) {
	if ref == nil {
		return "", errors.New("no secret is configured")
	}
	return resolve(*ref)
}

func compileBasic(a config.Auth, resolve Resolver) (*Credential, error) {
	user, err := resolve.secret(a.Username)
	if err != nil {
		return nil, err
	}
	if strings.Contains(user, ":") {
		return nil, errors.New("the user name contains a colon, which basic auth does not allow (RFC 7617 §2); use another name")
	}
	password := ""
	if a.Password != nil {
		if password, err = resolve(*a.Password); err != nil {
			return nil, err
		}
	}
	pair := []byte(user + ":" + password)
	return &Credential{
		HeaderLine:  []byte("Authorization: Basic " + base64.StdEncoding.EncodeToString(pair) + "\r\n"),
		StripHeader: "authorization",
		secrets:     []string{user, password, string(pair)},
	}, nil
}

func compileHeader(a config.Auth, resolve Resolver) (*Credential, error) {
	key, err := resolve.secret(a.Value)
	if err != nil {
		return nil, err
	}
	value := key
	if a.Template != "" {
		value = strings.Replace(a.Template, "{key}", key, 1)
	}
	c := &Credential{
		HeaderLine:  []byte(a.Header + ": " + value + "\r\n"),
		StripHeader: strings.ToLower(a.Header),
		StripOthers: identity.VendorPlaces(a),
		secrets:     []string{key},
	}
	if a.BearerPaths != nil {
		c.bearerLine = []byte("Authorization: Bearer " + key + "\r\n")
		for _, prefix := range *a.BearerPaths {
			c.bearerPaths = append(c.bearerPaths, []byte(strings.TrimSuffix(prefix, "/")))
		}
	}
	return c, nil
}

func compileQuery(a config.Auth, resolve Resolver) (*Credential, error) {
	key, err := resolve.secret(a.Value)
	if err != nil {
		return nil, err
	}
	return &Credential{
		Query:       []byte(queryEscape(a.Param) + "=" + queryEscape(key)),
		StripParam:  a.Param,
		StripOthers: identity.VendorPlaces(a),
		secrets:     []string{key},
	}, nil
}

// queryEscape writes a space as %20, which unlike "+" means the same to every
// decoder.
func queryEscape(s string) string {
	return strings.ReplaceAll(url.QueryEscape(s), "+", "%20")
}

func compilePath(a config.Auth, resolve Resolver) (*Credential, error) {
	key, err := resolve.secret(a.Value)
	if err != nil {
		return nil, err
	}
	if key == "." || key == ".." {
		return nil, errors.New("the key is a dot segment, which path normalization would remove")
	}
	prefix := strings.Replace(a.Template, "{key}", url.PathEscape(key), 1)
	c := &Credential{
		PathPrefix: []byte(strings.TrimSuffix(prefix, "/")),
		secrets:    []string{key},
		segment:    url.PathEscape(key),
	}
	if a.KeyAfter != nil {
		for _, after := range *a.KeyAfter {
			c.keyAfter = append(c.keyAfter, []byte(strings.TrimSuffix(after, "/")))
		}
	}
	return c, nil
}
