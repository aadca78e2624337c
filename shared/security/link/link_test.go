package link

import (
	"fmt"
	"strings"
	"testing"
)

// Releases must derive the same values. These are from Python's hashlib and hmac.
func TestDerivationIsFixed(t *testing.T) {
	key := NewKey("a-secret-for-the-test")
	if got, want := key.Stamp()+" "+key.TLS().ServerName, "33cfa8e9ce1cc5235e04cff59f97d384 781e7c55b63a4a2e884de5580a21b49f.invalid"; got != want {
		t.Errorf("derived %s, want %s", got, want)
	}
	if text := fmt.Sprintf("%+v %#v", key, *key); strings.Contains(text, key.Secret()) {
		t.Errorf("the secret is in %s", text)
	}
}
