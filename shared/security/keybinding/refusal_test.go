package keybinding

import (
	"testing"

	"apiproxy.internal/shared/config"
)

func TestRefusalNamesAMistypedHost(t *testing.T) {
	const want = "MY_KEY is not permitted for http://b.example, and entry 2 of its list is neither a host nor an http or https URL; " +
		"to permit it, set MY_KEY_HOSTS=a.example,http://b.example"
	for _, entry := range []string{"htp://b.example", "http//b.example", "http://b.example:port"} {
		p := &Policy{lookup: func(name string) (string, bool) { return "a.example," + entry, name == "MY_KEY_HOSTS" }}
		if got := p.explain(config.SecretRef{Env: "MY_KEY"}, origins{originOf("http://b.example")}); got != want {
			t.Errorf("%s: %s", entry, got)
		}
	}
}
