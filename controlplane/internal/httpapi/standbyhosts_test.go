package httpapi

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
)

func TestStandbyRefusesWebPages(t *testing.T) {
	const own, foreign = "control.example.com", "rebound.example.com"
	for _, row := range []struct {
		path, host, forwardedHost string
		refuses                   bool
		want                      int
	}{
		{"/metrics", foreign, own, true, http.StatusForbidden},
		{"/status", own, foreign, true, http.StatusForbidden},
		{"/metrics", own, own, true, http.StatusOK},
		{"/health", foreign, foreign, true, http.StatusOK},
		{"/metrics", foreign, foreign, false, http.StatusOK},
	} {
		standby := NewStandby(StandbyOptions{
			Leader:  func() (*url.URL, string) { return nil, "" },
			Metrics: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}),
			Log:     slog.New(slog.DiscardHandler),
			Hosts:   []string{own}, RefuseWebPages: row.refuses,
		})
		request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+row.host+row.path, nil)
		request.Header.Set("User-Agent", "Mozilla/5.0")
		request.Header.Set("X-Forwarded-Host", row.forwardedHost)
		response := httptest.NewRecorder()
		standby.ServeHTTP(response, request)
		if response.Code != row.want {
			t.Errorf("%+v: got %d", row, response.Code)
		}
	}
}
