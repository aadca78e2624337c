package commands

import (
	"strings"
	"testing"
)

func TestFirstCommandsNameTheRightForm(t *testing.T) {
	t.Chdir(t.TempDir())
	s := newShell(t)
	for _, c := range []struct {
		line string
		code int
		says string
	}{
		{"check", Failed, "apiproxy.yaml"},
		{"init model=127.0.0.1:8000", Misused, "write model=http://127.0.0.1:8000"},
		{"init model=http://127.0.0.1:8000", Done, "providers test model --path /"},
		{"check", Done, "model"},
		{"validate", Misused, "did you mean check?"},
		{"config validate", Misused, "did you mean apiproxy check?"},
		{"config rollback 1", Misused, "did you mean restore?"},
	} {
		if code, out, messages := s.run(c.line); code != c.code || !strings.Contains(out+messages, c.says) {
			t.Errorf("%s: exit code %d: %s%s", c.line, code, out, messages)
		}
	}
	s.env["APIPROXY_CONFIG"] = "other.yaml"
	if _, _, messages := s.run("check"); !strings.Contains(messages, "other.yaml") {
		t.Errorf("check ignores the variable of run: %s", messages)
	}
}
