package localtoken

import (
	"encoding/json"
	"math"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"apiproxy.internal/shared/testkit"
)

func setHome(t *testing.T, home string) {
	t.Setenv("HOME", home)
	t.Setenv("XDG_CONFIG_HOME", "")
}

func start(t *testing.T, listen string) (dir string, withdraw func()) {
	dir = t.TempDir()
	testkit.Must(t, os.WriteFile(filepath.Join(dir, File), []byte("the-token\n"), 0o600))
	withdraw, err := Announce(dir, netip.MustParseAddrPort(listen))
	testkit.Must(t, err)
	return dir, withdraw
}

// find returns the address that gets the token.
func find(t *testing.T, server string) string {
	u, err := url.Parse(server)
	testkit.Must(t, err)
	token, address := Find(u)
	if (token == "the-token") != (address != "") {
		t.Errorf("%s: the token %q goes to %q", server, token, address)
	}
	return address
}

func TestTokenGoesOnlyToItsOwnController(t *testing.T) {
	for _, c := range []struct{ listen, server, want string }{
		{"127.0.0.1:18090", "http://127.0.0.1:18090", "127.0.0.1:18090"},
		{"127.0.0.1:18090", "http://LocalHost:18090/", "127.0.0.1:18090"},
		{"127.0.0.1:18090", "http://[::1]:18090", "127.0.0.1:18090"},
		{"[::1]:18090", "http://localhost:18090", "[::1]:18090"},
		{"[::]:18090", "http://localhost:18090", "127.0.0.1:18090"},
		{"127.0.0.1:80", "http://localhost", "127.0.0.1:80"},
		{"192.0.2.1:18090", "http://192.0.2.1:18090", "192.0.2.1:18090"},
		{"192.0.2.1:18090", "http://localhost:18090", ""},
		{"127.0.0.1:18090", "http://127.0.0.1:18091", ""},
		{"[::]:18090", "http://192.0.2.1:18090", ""},
		{"[::]:18090", "http://localhost.example.com:18090", ""},
	} {
		setHome(t, t.TempDir())
		start(t, c.listen)
		if got := find(t, c.server); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestNextOwnerOfThePortGetsNoToken(t *testing.T) {
	setHome(t, t.TempDir())
	dir, withdraw := start(t, "127.0.0.1:18090")
	withdraw()
	if find(t, "http://localhost:18090") != "" {
		t.Error("the token is sent after a stop")
	}
	text, _ := json.Marshal(note{Listen: netip.MustParseAddrPort("127.0.0.1:18090"), PID: math.MaxInt32, DataDir: dir})
	testkit.Must(t, os.WriteFile(userNote("18090"), text, 0o600))
	if find(t, "http://localhost:18090") != "" {
		t.Error("the token is sent after a crash")
	}
}

func TestServiceNeedsNoHome(t *testing.T) {
	setHome(t, "")
	dir, _ := start(t, "127.0.0.1:18090")
	defer func(dirs []string) { serviceDirs = dirs }(serviceDirs)
	serviceDirs = []string{t.TempDir(), dir}
	if find(t, "http://localhost:18090") == "" || find(t, "http://localhost:18091") != "" {
		t.Error("the token does not go to just the service's port")
	}
	outside := filepath.Join(t.TempDir(), "private")
	testkit.Must(t, os.Rename(filepath.Join(dir, File), outside))
	testkit.Must(t, os.Symlink(outside, filepath.Join(dir, File)))
	if find(t, "http://localhost:18090") != "" {
		t.Error("a link leads out of the data directory")
	}
}
