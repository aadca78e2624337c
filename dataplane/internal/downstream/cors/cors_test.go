package cors

import (
	"testing"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

func TestWhoGetsTheProvidersGrants(t *testing.T) {
	program := []http1.Field{{Name: []byte("user-agent"), Value: []byte("curl/8.5.0")}}
	browser := []http1.Field{{Name: []byte("sec-fetch-site"), Value: []byte("none")}, {Name: []byte("user-agent"), Value: []byte("Mozilla/5.0")}}
	var none *Policy
	for name, c := range map[string]struct {
		policy                 *Policy
		toPrograms, toBrowsers bool
	}{
		"no checks":       {none, true, true},
		"the default":     {none.Strict(), true, false},
		"no origins":      {New(nil).Strict(), false, false},
		"a listed origin": {New([]string{"https://app.test"}).Strict(), false, false},
	} {
		grant := []byte("access-control-allow-origin")
		if c.policy.Drops(grant, program) == c.toPrograms || c.policy.Drops(grant, browser) == c.toBrowsers || c.policy.Drops([]byte("etag"), browser) {
			t.Errorf("%s: the wrong fields are dropped", name)
		}
	}
}
