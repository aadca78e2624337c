package httpapi

import (
	"strings"
	"testing"
)

func TestExplain(t *testing.T) {
	audits := &kept{}
	s := start(t, func(o *Options) { o.Audits = audits })
	for _, row := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{"GET", "/api/v1/explain?request_id=known", "", 200, `"silent":["n2"]`},
		{"GET", "/api/v1/explain?request_id=other", "", 404, "These nodes did not respond: n2."},
		{"GET", "/api/v1/explain", "", 400, "query.request_id"},
		{"POST", "/api/v1/explain", `{"target":"/zerion/","fields":["A: b","C: d"]}`, 200, `"destination":"A: b|C: d"`},
		{"POST", "/api/v1/explain", `{"target":"/zerion/","node":"n9"}`, 404, "no node n9"},
		{"POST", "/api/v1/explain", `{"path":"/zerion/"}`, 400, "known here: method, target"},
		{"POST", "/api/v1/explain", ``, 400, ""},
	} {
		if got := s.do(t, row.method, row.path, row.body); got.status != row.status || !strings.Contains(got.body, row.want) {
			t.Errorf("%s %s %s: %d %s, want %d %s", row.method, row.path, row.body, got.status, got.body, row.status, row.want)
		}
	}
	if len(audits.all) != 0 {
		t.Errorf("a question is in the audit: %+v", audits.all)
	}
}
