package usageprobe

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/dataplane/internal/upstream/credential"
	"apiproxy.internal/dataplane/internal/upstream/forward"
	"apiproxy.internal/shared/config"
)

func TestRead(t *testing.T) {
	alchemy := config.Usage{Used: "data.usageLimit.used", Limit: "data.usageLimit.limit", AsOf: "data.freshness.dataThrough"}
	for _, row := range []struct {
		usage config.Usage
		body  string
		want  Reading
		ok    bool
	}{
		{alchemy, `{"data":{"usageLimit":{"limit":30000000,"used":1234.5},"freshness":{"dataThrough":"2026-03-01T10:00:00Z"}}}`,
			Reading{Used: 1234500, Limit: 30_000_000_000, AsOf: time.Date(2026, 3, 1, 10, 0, 0, 0, time.UTC)}, true},
		{alchemy, `{"data":{"usageLimit":{"limit":null,"used":"7"},"freshness":{"dataThrough":"yesterday"}}}`, Reading{Used: 7000}, true},
		{config.Usage{Used: "current_total_monthly_calls"}, `{"plan":"Demo","current_total_monthly_calls":104}`, Reading{Used: 104_000}, true},
		{alchemy, `{"data":{"usageLimit":{"used":-1}}}`, Reading{}, false},
		{alchemy, `{"status":{"error_code":10006}}`, Reading{}, false},
		{alchemy, ``, Reading{}, false},
	} {
		if got, ok := Read([]byte(row.body), &row.usage); ok != row.ok || ok && !(got.Used == row.want.Used && got.Limit == row.want.Limit && got.AsOf.Equal(row.want.AsOf)) {
			t.Errorf("%s: %+v, %v", row.body, got, ok)
		}
	}
}

func TestAsk(t *testing.T) {
	reply := `{"used":5}`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Key") != "secret" || r.URL.String() != "/usage?plan=a" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		if r.UserAgent() == "" { // as CoinGecko does
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = io.WriteString(w, reply)
	}))
	defer server.Close()
	target, err := upstream.ParseTarget(server.URL + "/usage")
	if err != nil {
		t.Fatal(err)
	}
	c, err := credential.Compile(config.Auth{Type: config.AuthHeader, Header: "X-Key", Value: &config.SecretRef{Env: "K"}}, func(config.SecretRef) (string, error) { return "secret", nil })
	if err != nil {
		t.Fatal(err)
	}
	q := &Question{Target: target, Query: "plan=a", Credential: c, Filter: forward.RequestFilter(forward.Rules{}, c, "")}
	if a, err := Ask(q, new(net.Dialer).DialContext); err != nil || a.Status != 200 || string(a.Body) != reply {
		t.Errorf("%d %s, %v", a.Status, a.Body, err)
	}
	reply = strings.Repeat(" ", 64<<10+1)
	if _, err := Ask(q, new(net.Dialer).DialContext); err == nil {
		t.Errorf("a long answer: %v", err)
	}
	server.Close()
	if _, err := Ask(q, new(net.Dialer).DialContext); err == nil {
		t.Error("nobody is there, and there is no error")
	}
}
