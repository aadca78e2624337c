package httpapi

import (
	"fmt"
	"net/url"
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

func TestTokensInOtherTextAreMasked(t *testing.T) {
	for _, token := range []string{config.GenerateToken(), "own+token=1234"} {
		s := start(t, nil)
		s.do(t, "PUT", "/api/v1/config", `{"callers":{"job":{"tokens":[{"sha256":"`+config.HashedToken("", token).SHA256+`"}]}}}`, "If-Match: *")
		s.do(t, "PUT", "/api/v1/limits/global", `{"rate":5}`, "X-Change-Author: ci "+token)
		s.do(t, "POST", "/api/v1/callers/"+token+"/disable", "", "X-Change-Author: "+token)
		s.do(t, "POST", "/api/v1/cache/purge", `{"exact":"/zerion/a?proxy_token=`+url.QueryEscape(token)+`&b=1"}`)
		exact := s.purge
		s.do(t, "POST", "/api/v1/cache/purge", `{"prefix":"/zerion/`+token+`/"}`)
		stored := fmt.Sprint(s.do(t, "GET", "/api/v1/config/revisions", "").body, s.log.String(), exact, s.purge)
		for _, want := range []string{"ci redacted", "/callers/redacted/disable", "/zerion/a?b=1", "/zerion/redacted/"} {
			if !strings.Contains(stored, want) || strings.Contains(stored, token) {
				t.Fatalf("want %q and no token in %s", want, stored)
			}
		}
	}
}
