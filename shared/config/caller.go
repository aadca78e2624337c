package config

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"sort"
	"strconv"
	"strings"
)

// Anonymous is the caller of requests that identify none. A document may restrict it like any other.
const Anonymous = "anonymous"

// The values of Proxy.UnknownCallers.
const (
	UnknownAllow  = "allow"
	UnknownRefuse = "refuse"
)

// The values of Caller.Priority.
const (
	PriorityHigh   = "high"
	PriorityNormal = "normal"
	PriorityLow    = "low"
)

// Caller is a service that uses the proxy.
type Caller struct {
	Tokens []Token `json:"tokens,omitempty"`
	// Addresses identify the caller of a request without a token.
	Addresses []netip.Prefix `json:"addresses,omitempty"`
	// Priority is empty for PriorityNormal.
	Priority string `json:"priority,omitempty" oneof:"high normal low"`
	// Providers are those that it may use; nil = all.
	Providers *[]string `json:"providers,omitempty"`
	// MaxWait replaces the provider's; nil = it does not.
	MaxWait *Duration `json:"max_wait,omitempty" range:"0s..5m"`
	// Budgets are windows by provider and name, in the provider's units.
	Budgets map[string]map[string]PlanWindow `json:"budgets,omitempty"`
	// Allow has, by provider, the only requests that it may send there. Other providers are not restricted.
	Allow map[string][]RequestRule `json:"allow,omitempty"`
	// Deny has, by provider, the requests that it may not send, whatever Allow says.
	Deny map[string][]RequestRule `json:"deny,omitempty"`
	// AllowUnpriced lets unpriced requests pass although its budgets cannot count them.
	AllowUnpriced bool `json:"allow_unpriced,omitempty"`
}

// Rank orders priorities: 1 is high, 0 normal and -1 low.
func (c *Caller) Rank() int {
	switch c.Priority {
	case PriorityHigh:
		return 1
	case PriorityLow:
		return -1
	}
	return 0
}

// Caller is the caller of that name, or nil. Anonymous is one without being written, unless
// the document does not tell callers apart.
func (d *Document) Caller(name string) *Caller {
	c := d.Callers[name]
	if c == nil && name == Anonymous && d.HasCallers() {
		return &Caller{}
	}
	return c
}

// HasCallers reports whether requests are told apart. Removing the last caller must not undo
// UnknownRefuse.
func (d *Document) HasCallers() bool {
	return len(d.Callers) > 0 || d.Proxy.UnknownCallers == UnknownRefuse
}

// MayUse reports whether a provider is among the caller's.
func (c *Caller) MayUse(provider string) bool {
	return c.Providers == nil || slices.Contains(*c.Providers, provider)
}

// TokenName is the name of a token; one without has its position, from 1.
func (c *Caller) TokenName(i int) string { return cmp.Or(c.Tokens[i].Name, strconv.Itoa(i+1)) }

// TokenIndex is where the token of that name is, or -1.
func (c *Caller) TokenIndex(name string) int {
	for i := range c.Tokens {
		if c.TokenName(i) == name {
			return i
		}
	}
	return -1
}

// Marks are what a caller is recognized by in another revision, also under another name: its
// name, then the ID of each token or, if it has none, one for all its addresses.
func (c *Caller) Marks(name string) []string {
	marks := []string{name}
	for _, t := range c.Tokens {
		marks = append(marks, t.ID())
	}
	if len(c.Tokens) == 0 && len(c.Addresses) > 0 {
		all := slices.Clone(c.Addresses)
		sort.Slice(all, func(i, j int) bool { return all[i].Compare(all[j]) < 0 })
		marks = append(marks, markOf(fmt.Sprint(all)))
	}
	return marks
}

// IsHashedMark tells the other Marks from a name.
func IsHashedMark(mark string) bool { return strings.HasPrefix(mark, "#") }

// markOf is 64 bits of a hash, in a form that no name has.
func markOf(text string) string {
	sum := sha256.Sum256([]byte("api-proxy caller mark\x00" + text))
	return "#" + hex.EncodeToString(sum[:8])
}

// A generated token is TokenPrefix and 26 random digits of base32, which are 130 bits.
const (
	TokenPrefix = "apxc_"
	TokenLength = len(TokenPrefix) + 26
)

// GenerateToken makes the secret of a new token.
func GenerateToken() string { return (TokenPrefix + rand.Text())[:TokenLength] }

// HashedToken is what a document keeps of a secret.
func HashedToken(name, secret string) Token {
	sum := sha256.Sum256([]byte(secret))
	return Token{Name: name, SHA256: hex.EncodeToString(sum[:])}
}

// Hash is SHA256 as bytes, if the token has a valid one.
func (t Token) Hash() (hash [sha256.Size]byte, ok bool) {
	raw, err := hex.DecodeString(t.SHA256)
	copy(hash[:], raw)
	return hash, err == nil && len(raw) == len(hash)
}

// ID tells a token from others by its hash or its place, whatever its name, and shows neither.
func (t Token) ID() string {
	if t.Value != nil {
		return markOf(t.Value.Env + "\x00" + t.Value.File)
	}
	return markOf(strings.ToLower(t.SHA256))
}

// Token identifies a caller. It has either the hash of the secret or the place of it.
type Token struct {
	Name   string     `json:"name"`
	SHA256 string     `json:"sha256"`
	Value  *SecretRef `json:"value"`
}

// TokenText is a Token as the document has it.
type TokenText struct {
	Name      string `json:"name,omitempty"`
	SHA256    string `json:"sha256,omitempty"`
	ValueEnv  string `json:"value_env,omitempty"`
	ValueFile string `json:"value_file,omitempty"`
}

// MarshalJSON writes the reference as the document has it.
func (t Token) MarshalJSON() ([]byte, error) {
	place := secretText(nil, nil, t.Value)
	return encode(TokenText{t.Name, t.SHA256, place.ValueEnv, place.ValueFile})
}
