package httpapi

import (
	"strings"
	"testing"
)

func TestWindowCallsChangeOnlyLimits(t *testing.T) {
	s := start(t, nil)
	if got := s.do(t, "PUT", "/api/v1/config", planned, "If-Match: *"); got.status != 200 {
		t.Fatal(got.body)
	}
	for _, row := range []struct {
		path, body string
		status     int
		want       string
	}{
		{"p/windows/day?account=own", `{"limit":5,"on_disconnect":"open"}`, 400, "unknown field"},
		{"p/windows/day?account=own", `{}`, 400, "limit: is missing"},
		{"p/windows/day?account=own", `{"limit":0}`, 400, "out of range"},
		{"p/windows/day?account=own", `{"limit":5,"burst":2}`, 400, "applies only to shape rolling"},
		{"p/windows/day?account=own&all=perhaps", `{"limit":5}`, 400, "all"},
		{"p/windows/day", `{"limit":5}`, 404, "other, own"},
		{"p/windows/day.per?account=own", `{"limit":5}`, 404, "no such window"},
		{"nobody/windows/day", `{"limit":5}`, 404, "no provider"},
		{"p", `{"rate":1000000}`, 200, "apiproxy limits set p/own/short "},
	} {
		got := s.do(t, "PUT", "/api/v1/limits/per_provider/"+row.path, row.body)
		if got.status != row.status || !strings.Contains(got.body, row.want) {
			t.Errorf("%s %s: %d %s", row.path, row.body, got.status, got.body)
		}
	}
}
