package balance

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A node that does not respond must not be reported as one that cannot be reached.
func TestTimeoutOfANodeIsA504(t *testing.T) {
	settings := Settings{Dir: shortDir(t), Nginx: findNginx(t)}
	frozen, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = frozen.Close() })

	shipped := Back(settings, State{Nodes: []netip.AddrPort{netip.MustParseAddrPort(frozen.Addr().String())}})
	impatient := strings.Replace(shipped, "proxy_read_timeout 1h", "proxy_read_timeout 50ms", 1)
	if impatient == shipped {
		t.Fatal("the read timeout is no longer an hour; adapt this test")
	}
	b := &balancer{settings: settings}
	if err := b.write("back.conf", impatient); err != nil {
		t.Fatal(err)
	}
	back, err := b.start("back.conf")
	if err != nil {
		t.Fatal(err)
	}
	defer back.stop(time.Now().Add(stopTimeout), slog.New(slog.DiscardHandler))
	if err := b.listens(t.Context(), back); err != nil {
		t.Fatal(err)
	}

	client := http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(settings.Dir, "back.sock"))
	}}}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/zerion/x", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	var problem struct{ Detail string }
	if err := json.NewDecoder(response.Body).Decode(&problem); err != nil {
		t.Fatal(err)
	}
	if response.StatusCode != http.StatusGatewayTimeout || !strings.Contains(problem.Detail, "no node responded") {
		t.Errorf("got %d %q", response.StatusCode, problem.Detail)
	}
}
