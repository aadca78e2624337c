package commands

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

func TestCommandsCountWhatTheyDoNotList(t *testing.T) {
	for _, row := range []struct {
		status              int
		response, line, end string
	}{
		{400, `{"detail":"no","problems":[{"message":"a"},{"message":"b"}],"more_problems":7}`, "reload", "  b\n  and 7 more\n"},
		{200, `{"warnings":[{"message":"a"}],"more_warnings":3,"older_warnings":5}`, "reload", "warning: a\nwarning: and 3 more\nwarning: older warnings: 5;"},
		{200, `{"rows":[{"key":"p/0","charged":26,"refused":0,"saved":0,"rule":"eth_call","calls":10}]}`, "usage --by cost", "eth_call  10\n"},
	} {
		controller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(row.status)
			_, _ = io.WriteString(w, row.response)
		}))
		_, out, problems := newShell(t).run("--server " + controller.URL + " " + row.line)
		controller.Close()
		if !strings.Contains(out+problems, row.end) {
			t.Errorf("%s lacks %q:\n%s%s", row.line, row.end, out, problems)
		}
	}
}

func TestCheckListsAtMost100OfEachKind(t *testing.T) {
	file := "providers:\n"
	for i := range 130 {
		file += fmt.Sprintf("  p%d: {upstream: 'http://127.0.0.1:1', unknown: 1}\n", i)
	}
	_, out, _ := newShell(t).run("check " + filepath.Join(folderWith(t, file, ""), "c.yaml"))
	if !strings.Contains(out, "\nwarning: and 30 more\n") || !strings.HasSuffix(out, "\nand 30 more\nconfiguration refused\n") || strings.Count(out, "\n") != 203 {
		t.Error(out)
	}
}
