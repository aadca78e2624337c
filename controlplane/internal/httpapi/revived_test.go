package httpapi

import (
	"fmt"
	"strings"
	"testing"
)

func TestRestoreNamesTheTokensThatReturn(t *testing.T) {
	t.Parallel()
	s := start(t, func(*Options) {})
	s.do(t, "POST", checkout, "")
	withBoth := s.do(t, "POST", checkout+"/tokens", "").json(t)["revision"]
	s.do(t, "DELETE", checkout+"/tokens/1", "")
	restore := fmt.Sprintf("/api/v1/config/revisions/%v/restore", withBoth)
	for _, c := range []struct {
		query    string
		warnings int
	}{{"?dry_run=true", 1}, {"", 1}, {"", 0}} {
		got := s.do(t, "POST", restore+c.query, "", "If-Match: *")
		if got.status != 200 || strings.Count(got.body, "brings back the token") != c.warnings || strings.Count(got.body, "callers remove checkout/1") != c.warnings {
			t.Errorf("%+v: %d %s", c, got.status, got.body)
		}
	}
}
