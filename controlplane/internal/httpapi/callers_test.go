package httpapi

import (
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

const (
	checkout     = callersPath + "/checkout"
	allowUnknown = `{"proxy":{"unknown_callers":"allow"}}`
)

func TestTokensAreShownOnce(t *testing.T) {
	t.Parallel()
	audits := &kept{}
	s := start(t, func(o *Options) { o.Audits = audits })
	s.do(t, "PATCH", "/api/v1/config", allowUnknown)
	if got := s.do(t, "POST", checkout+"?dry_run=true", ""); got.status != 200 || strings.Contains(got.body, config.TokenPrefix) {
		t.Errorf("a dry run: %d %s", got.status, got.body)
	}
	var hashes []string
	for i, c := range [][2]string{{checkout, `{"priority":"low","budgets":{"zerion":{"day":{"limit":"5k","per":"day"}}}}`}, {checkout + "/tokens", ""}} {
		got := s.do(t, "POST", c[0], c[1])
		issued, _ := got.json(t)["token"].(map[string]any)
		secret := fmt.Sprint(issued["secret"])
		if !strings.HasPrefix(secret, config.TokenPrefix) || issued["name"] != fmt.Sprint(i+1) {
			t.Fatalf("%s: %d %s", c[0], got.status, got.body)
		}
		hashes = append(hashes, config.HashedToken("", secret).SHA256)
	}
	s.do(t, "DELETE", checkout+"/tokens/1", "")
	stored, list := s.do(t, "GET", "/api/v1/config", "").body, s.do(t, "GET", callersPath, "").body
	if strings.Contains(stored, hashes[0]) || !strings.Contains(stored, hashes[1]) || !strings.Contains(list, `"priority":"low"`) || !strings.Contains(list, `"tokens":[{"name":"2","state":"ok"}]`) {
		t.Errorf("%s\n%s", stored, list)
	}
	if all := fmt.Sprint(stored, list, s.log, audits.all); strings.Contains(all, config.TokenPrefix) || len(audits.all) != 4 {
		t.Errorf("a token is kept, or a change is not: %s", all)
	}
}

func TestChangesOfCallers(t *testing.T) {
	t.Parallel()
	s := start(t, func(o *Options) { o.Tokens = readPeople(t) })
	const viewer, operator = "vera-canary-token-1", "omar-canary-token-2"
	for _, c := range []struct {
		as, method, path, body string
		status                 int
		says                   string
	}{
		{operator, "POST", checkout, "", 403, "needs admin"},
		{token, "POST", checkout, `{"budgets":{"zerion":{"day":{"limit":5,"per":"day"}}}}`, 400, "first set proxy.unknown_callers"},
		{token, "POST", checkout + "?dry_run=true", `{"providers":["zerion"]}`, 400, "first set proxy.unknown_callers"},
		{token, "PATCH", "/api/v1/config", allowUnknown, 200, "revision"},
		{token, "POST", checkout, `{"budgets":{"zerion":{"day":{"limit":5,"per":"day"}}}}`, 200, "is unrestricted"},
		{token, "POST", checkout, "", 409, "already"},
		{token, "POST", callersPath + "/Upper", "", 400, "not a valid caller name"},
		{token, "POST", callersPath + "/a", `{"providers":["zerio"]}`, 400, "did you mean zerion"},
		{token, "POST", callersPath + "/anonymous/tokens", "", 404, "no caller"},
		{operator, "POST", checkout + "/tokens", "", 403, "needs admin"},
		{operator, "DELETE", checkout, "", 403, "needs admin"},
		{operator, "POST", callersPath + "/disable", "", 403, "needs admin"},
		{viewer, "POST", checkout + "/disable", "", 403, "needs operator"},
		{operator, "POST", checkout + "/disable", "", 200, "disabled"},
		{operator, "POST", checkout + "/tokens/1/disable", "", 200, "served as anonymous"},
		{operator, "POST", checkout + "/tokens/1/enable", "", 200, "ok"},
		{viewer, "GET", callersPath, "", 200, `"name":"anonymous"`},
		{token, "DELETE", checkout + "/tokens/9", "", 404, "no token"},
		{token, "DELETE", callersPath + "/checkou", "", 404, "did you mean checkout"},
		{token, "PATCH", "/api/v1/config?dry_run=true", `{"callers":null}`, 200, "callers"},
		{token, "DELETE", checkout, "", 200, "revision"},
	} {
		if got := s.do(t, c.method, c.path, c.body, "Authorization: Bearer "+c.as); got.status != c.status || !strings.Contains(got.body, c.says) {
			t.Errorf("%+v: %d %s", c, got.status, got.body)
		}
	}
}
