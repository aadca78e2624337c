package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/shared/config"
)

func TestPurgeRemovesWhatTheSameRequestWouldHit(t *testing.T) {
	const generated, inFile = config.TokenPrefix + "AAAAAAAAAAAAAAAAAAAAAAAAAA", "the-token-in-the-file"
	for _, normalize := range []bool{false, true} {
		e2e.RunVirtual(t, fmt.Sprint("normalize ", normalize), func(t *testing.T) {
			upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Cache-Control", "max-age=600") }))
			b := start(t, 3, clustertest.Unlimited+fmt.Sprintf(`
providers:
  maps: {upstream: %q, repeatable_path: /maps/api, auth: {type: query, param: key, value_env: ZERION_API_KEY}, cache_mode: default, cache_key: {normalize: %v}}
callers: {app: {tokens: [{sha256: %q}, {sha256: %q}, {value_file: %q}]}}`, upstream.URL+"/maps/api", normalize,
				config.HashedToken("", generated).SHA256, config.HashedToken("", appToken).SHA256, clustertest.NewFiles(t).Write("token", inFile)), clustertest.Cached)
			const other = "/maps/other?id=1"
			for _, target := range []string{
				"/maps/place?id=1",
				"/maps?module=account",
				"/maps/place?proxy_token=" + generated,
				"/maps/place?id=1&proxy_token=" + appToken + "&a=2",
				"/maps/place?proxy_token=" + inFile + "&id=1",
				"/maps/place?id=1;access=" + generated,
				"/maps/place?key=" + appToken + "&id=1",
				"/maps/place?id=1&key=placeholder",
				"/maps/place?key=placeholder",
				"/maps/maps/api/place?z=a%2Cb&key=placeholder&id=1",
			} {
				for _, kind := range []string{"exact", "prefix"} {
					b.fill(target, other)
					b.Purge(fmt.Sprintf(`{%q:%q}`, kind, target), "")
					if gone, kept := b.words(target), b.words(other); gone != threeMisses || kept != threeHits {
						t.Errorf("%s %s: it is a %s, and another path a %s", kind, target, gone, kept)
					}
				}
			}
			for _, prefix := range []string{"/maps/m", "/maps/maps/", "/maps/maps/api", "/maps/maps/api/", "/maps/maps/api/pl", "/maps/maps/api/place?"} {
				const target = "/maps/maps/api/place?id=1"
				b.fill(target)
				b.Purge(fmt.Sprintf(`{"prefix":%q}`, prefix), "")
				if got := b.words(target); got != threeMisses {
					t.Errorf("after a purge of %s: %s", prefix, got)
				}
			}
			audit := b.API("GET", "/api/v1/audit", "").Body
			for _, token := range []string{generated, appToken, inFile} {
				if strings.Contains(audit, token) || !strings.Contains(audit, "/maps/place") {
					t.Errorf("the audit has %s, or no purge: %.500s", token, audit)
				}
			}
		})
	}
}
