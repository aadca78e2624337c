package node

import (
	"fmt"
	"strings"
	"testing"
)

func TestSecureLinkNeedsASecretOnlyInACluster(t *testing.T) {
	for url, want := range map[string]string{"": "<nil>", "nats://127.0.0.1:1": "--secure-link needs a secret"} {
		o := DefaultOptions()
		o.SecureLink, o.NATSURL = true, url
		if err := o.validate(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %s", url, err, want)
		}
	}
}

func TestLinkIsSecureWheneverItCanBe(t *testing.T) {
	for name, c := range map[string]struct {
		options Options
		want    bool
	}{
		"a secret":     {Options{NATSSecret: "s"}, true},
		"certificates": {Options{NATSCA: "ca.pem"}, true},
		"neither":      {Options{}, false},
		"turned off":   {Options{NATSSecret: "s", PlainLink: true}, false},
	} {
		if got := c.options.hasSecureLink(); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestDefaultsAreSafe(t *testing.T) {
	if o := DefaultOptions(); o.hasOpenPort() || !o.BindKeys || !o.RefuseWebPages || o.PlainLink || o.OpenReads {
		t.Errorf("%+v", o)
	}
}

func TestMaskHidesTheNewAndEarlierSecrets(t *testing.T) {
	secrets := []string{"third-secret-0123456789", "first-secret-9876543210", "second-secret-5647382910"}
	mask := newNATSSecret(secrets[0], secrets[1:]...).mask
	for _, secret := range secrets {
		if text := string(mask.Hide([]byte("password " + secret))); strings.Contains(text, secret) {
			t.Errorf("not hidden: %s", text)
		}
	}
}
