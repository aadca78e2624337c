package httpapi

import (
	"net/http/httptest"
	"strings"
	"testing"
)

func TestTokensAndGuards(t *testing.T) {
	const admin = "0123456789abcdef0123"
	nobody, err := ReadTokens("# Everybody has left.\n")
	if err != nil {
		t.Fatal(err)
	}
	const browser, valid = "User-Agent: Mozilla/5.0|", "Authorization: Bearer " + admin
	for _, row := range []struct {
		admin            string
		named            Tokens
		request, headers string
		want             int
	}{
		{admin, nil, "GET http://control.example/api/v1/limits", browser + valid, 200},
		{admin, nil, "GET http://control.example/api/v1/limits", browser + "Authorization: Bearer wrong", 403},
		{admin, nil, "GET http://control.example/api/v1/limits", "Origin: http://other.example|" + valid, 403},
		{admin, nil, "GET http://control.example/api/v1/limits", "Accept-Language: *|Sec-Fetch-Mode: cors", 200},
		{admin, nil, "GET http://localhost/api/v1/limits", unknownHost + ": 1", 403},
		{admin, nil, "GET http://localhost/api/v1/limits", unknownHost + ": 1|" + valid, 200},
		{admin, nobody, "GET http://localhost/api/v1/limits", valid, 200},
		{admin, nobody, "GET http://localhost/api/v1/limits", "", 401},
		{"", nobody, "GET http://localhost/status", "", 401},
		{"", nobody, "POST http://localhost/api/v1/config/reload", "", 401},
	} {
		s := start(t, func(o *Options) { o.Token, o.Tokens = row.admin, row.named })
		method, target, _ := strings.Cut(row.request, " ")
		request := httptest.NewRequest(method, target, nil)
		request.RemoteAddr = "127.0.0.1:1234"
		for line := range strings.SplitSeq(row.headers, "|") {
			name, value, _ := strings.Cut(line, ": ")
			request.Header.Set(name, value)
		}
		response := httptest.NewRecorder()
		s.api.ServeHTTP(response, request)
		if response.Code != row.want {
			t.Errorf("%+v: got %d %s", row, response.Code, response.Body)
		}
	}
}
