package commands

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestReloadSaysWhatHappened(t *testing.T) {
	for _, row := range []struct {
		status   int
		response object
		want     string
	}{
		{http.StatusOK, object{"unchanged": true}, "Nothing changes"},
		{http.StatusOK, object{"unchanged": true, "keys_reloaded": true}, "Reloaded the keys"},
		{http.StatusNotFound, object{"detail": "no provider", "error_type": "not_found"}, "standalone node"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(row.status)
			_, _ = w.Write(encode(row.response))
		}))
		s := newShell(t)
		s.env = map[string]string{"APIPROXY_SERVER": server.URL}
		_, out, problems := s.run("reload")
		server.Close()
		if !strings.Contains(out+problems, row.want) {
			t.Errorf("%+v: %s%s", row, out, problems)
		}
	}
}

// Callers and providers that commands have added differ from the file, and applying it would remove them.
func TestReloadDoesNotAdviseDiscardingChangesByCommands(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		// The same body serves as the result of the reload and as the status.
		_, _ = w.Write(encode(object{"unchanged": true, "keys_reloaded": true, "config": object{"drift": object{"paths": []string{"callers.support"}}}}))
	}))
	defer server.Close()
	s := newShell(t)
	s.env = map[string]string{"APIPROXY_SERVER": server.URL}
	_, out, problems := s.run("reload")
	if !strings.Contains(out, "Reloaded the keys") || problems != "" {
		t.Errorf("%s%s", out, problems)
	}
}
