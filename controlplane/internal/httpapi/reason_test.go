package httpapi

import (
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestTokensInAReasonAreMasked(t *testing.T) {
	const (
		own      = "a-token.of/its+own"
		operator = "token-of-an-operator"
		want     = `leaked: redacted, token="redacted" and (redacted). Not a-token.`
	)
	generated := config.GenerateToken()
	reason := `leaked: ` + generated + `, token="` + own + `" and (` + operator + `). Not a-token.`
	s := start(t, nil)
	named, err := ReadTokens("omar operator " + operator)
	if err != nil {
		t.Fatal(err)
	}
	s.api.SetTokens(s.api.options.Token, named)
	added := s.do(t, "PUT", "/api/v1/config", `{"callers":{"job":{"tokens":[{"sha256":"`+config.HashedToken("", own).SHA256+`"}]}}}`, "If-Match: *")
	if added.status != 200 {
		t.Fatalf("%d %s", added.status, added.body)
	}
	s.do(t, "PUT", "/api/v1/limits/global", `{"rate":5}`, "X-Change-Reason: "+reason)
	tripped := s.do(t, "POST", "/api/v1/breakers/zerion/trip", `{"reason":"`+strings.ReplaceAll(reason, `"`, `\"`)+`"}`)
	s.do(t, "POST", "/api/v1/callers/"+generated+"/disable", "")
	for _, line := range s.log.audits(t)[1:3] {
		if line["reason"] != want {
			t.Errorf("the audit has %q", line["reason"])
		}
	}
	history := s.do(t, "GET", "/api/v1/config/revisions", "").body
	for where, text := range map[string]string{"history": history, "breaker": tripped.body, "log": s.log.String()} {
		if !strings.Contains(text, "leaked") || strings.Contains(text, generated) || strings.Contains(text, own) || strings.Contains(text, operator) {
			t.Errorf("%s: %s", where, text)
		}
	}
}
