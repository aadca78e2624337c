package proxy

import (
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestKeyedResponseStaysWithItsHeaders(t *testing.T) {
	for control, wantPaid := range map[string]int{
		"max-age=60": 2, "public, max-age=60": 1, "s-maxage=60": 1, "max-age=60, must-revalidate": 2,
	} {
		for _, mode := range []string{config.CacheDefault, config.CacheRFC9111} {
			b := newCachedBench(t, func(doc *config.Document) {
				api := doc.Providers["api"]
				api.CacheMode = mode
				doc.Providers["api"] = api
			})
			for i, account := range []string{"a", "b", "a", "b"} {
				b.answer(strings.Replace(says(200, "", account), "max-age=60", control, 1))
				_, body := b.do(request("GET /api/balance", "X-Account: "+account, fmt.Sprint("X-Request-Id: ", i)))
				if wantPaid == 2 && body != account {
					t.Errorf("%s, %s: account %s gets the balance of %s", control, mode, account, body)
				}
			}
			if paid := int(b.asked.Load()); paid != wantPaid {
				t.Errorf("%s, %s: %d were paid, want %d", control, mode, paid, wantPaid)
			}
		}
	}
}

func TestKeyOfAnAccountKeepsHeadersInTheCacheKey(t *testing.T) {
	b := newCachedBench(t, func(doc *config.Document) {
		withPlan(t, `{windows: {day: {limit: 10, per: day}}}`)(doc)
		api := doc.Providers["api"]
		api.Accounts = map[string]*config.Account{"main": {Auth: new(api.Auth)}}
		api.Auth = config.Auth{Type: config.AuthNone}
		doc.Providers["api"] = api
	})
	for _, account := range []string{"a", "b"} {
		b.answer(says(200, "", account))
		if _, body := b.do(request("GET /api/balance", "X-Account: "+account)); body != account {
			t.Errorf("account %s gets %s", account, body)
		}
	}
}
