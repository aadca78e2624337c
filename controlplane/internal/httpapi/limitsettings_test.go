package httpapi

import (
	"strings"
	"testing"
)

func TestLimitRoutesChangeOnlyTheirLimit(t *testing.T) {
	s := start(t, nil)
	const zerion = "per_provider/zerion"
	for _, row := range []struct {
		method, path, body string
		status             int
		want               string // in the refusal, or else in the list of limits
	}{
		{"PUT", zerion + "/per_user", `{"rate":"5/h"}`, 400, "burst"},
		{"PUT", zerion + "/per_user", `{"rate":"5/h","burst":2}`, 200, `{"rate":"5/h","burst":2}`},
		{"PUT", zerion + "/per_user", `{"rate":"7/h"}`, 200, `{"rate":"7/h","burst":2}`},
		{"PUT", zerion + "/per_user", `{"upstream":"http://127.0.0.1:1"}`, 400, "unknown field"},
		{"PUT", zerion + "/per_user", `null`, 400, ""},
		{"PUT", zerion + "/max_concurrent", `{"limit":0}`, 400, "out of range"},
		{"PUT", zerion + "/max_concurrent", `{}`, 400, "out of range"},
		{"PUT", zerion + "/max_concurrent", `{"limit":8}`, 200, `"max_concurrent":{"zerion":8}`},
		{"DELETE", "per_provider/zerio/per_user", "", 404, "did you mean zerion"},
		{"DELETE", "global", "", 200, `"global":null`},
		{"DELETE", "per_ip", "", 200, `"per_ip":null`},
		{"DELETE", zerion + "/per_user", "", 200, `"per_ip":null`},
		{"DELETE", zerion + "/max_concurrent", "", 200, `"global":null`},
		{"DELETE", zerion, "", 200, `"coingecko":`},
	} {
		got := s.do(t, row.method, "/api/v1/limits/"+row.path, row.body)
		if got.status == 200 {
			got = s.do(t, "GET", "/api/v1/limits", "")
		}
		if got.status != row.status || !strings.Contains(got.body, row.want) {
			t.Errorf("%v: %d %s", row, got.status, got.body)
		}
	}
	if got := s.do(t, "GET", "/api/v1/limits", ""); strings.Contains(got.body, `"zerion":`) {
		t.Errorf("a limit is left: %s", got.body)
	}
}
