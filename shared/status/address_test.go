package status

import "testing"

func TestShownUpstreamHasNoSecret(t *testing.T) {
	for upstream, want := range map[string]string{
		"https://eth-mainnet.g.alchemy.com":                    "https://eth-mainnet.g.alchemy.com",
		"https://example.com:8443/v2/secret":                   "https://example.com:8443/…",
		"https://user:secret@example.com?key=secret#secret":    "https://example.com/…",
		"https://0123456789abcdef0123456789abcdef.example.com": "https://….example.com",
		"secret": "",
	} {
		if got := shownUpstream(upstream); got != want {
			t.Errorf("%s is shown as %q, want %q", upstream, got, want)
		}
	}
}
