package node

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
)

// connectProxy tunnels to one address for the user "name:p@ss".
func connectProxy(t *testing.T, to string, tunnels *atomic.Int64) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Proxy-Authorization") != "Basic bmFtZTpwQHNz" {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		if r.Method != http.MethodConnect || r.Host != to {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		up, _ := net.Dial("tcp", to)
		down, _, _ := http.NewResponseController(w).Hijack()
		tunnels.Add(1)
		io.WriteString(down, "HTTP/1.0 200 Connection established\r\n\r\n")
		go func() { io.Copy(up, down); up.Close() }()
		io.Copy(down, up)
		down.Close()
	}))
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func TestCorporateEgress(t *testing.T) {
	file := func(dir string) func(string) string {
		return func(name string) string { return filepath.Join(dir, name) }
	}(t.TempDir())
	writeCertificate(t, file("server.pem"), file("server.key"), 1)
	clients := writeCertificate(t, file("client.pem"), file("client.key"), 2)
	pair, _ := tls.LoadX509KeyPair(file("server.pem"), file("server.key"))
	provider := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, "served"+r.Header.Get("Proxy-Authorization"))
	}))
	provider.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clients}
	provider.Config.ErrorLog = log.New(io.Discard, "", 0)
	provider.StartTLS()
	defer provider.Close()
	var tunnels atomic.Int64
	proxy := connectProxy(t, provider.Listener.Addr().String(), &tunnels)
	trusted := fmt.Sprintf("{ca_file: %q, cert_file: %q, key_file: %q}", file("server.pem"), file("client.pem"), file("client.key"))
	explicit := "{url: http://" + proxy + ", username_env: NAME, password_env: PASSWORD"
	for name, c := range map[string]struct {
		egress, tls, noProxy string
		tunnelled            bool
		failure              string
	}{
		"direct":            {"null", trusted, "", false, ""},
		"explicit":          {explicit + "}", trusted, "*", true, ""},
		"no_proxy":          {explicit + ", no_proxy: [127.0.0.0/8]}", trusted, "", false, ""},
		"environment":       {"{from_env: true}", trusted, "example.com, 127.0.0.1:1, 0.1", true, ""},
		"NO_PROXY":          {"{from_env: true}", trusted, "example.com,127.0.0.1", false, ""},
		"no credentials":    {"{url: http://" + proxy + "}", trusted, "", false, "status 407"},
		"unset credentials": {"{url: http://" + proxy + ", username_env: UNSET}", trusted, "", false, "not set"},
		"unknown CA":        {"null", "null", "", false, "tls: "},
		"missing file":      {"null", fmt.Sprintf("{ca_file: %q}", file("none")), "", false, "ca_file cannot be read"},
		"wrong key":         {"null", strings.Replace(trusted, "client.key", "server.key", 1), "", false, "cert_file and key_file"},
		"no certificate":    {"null", fmt.Sprintf("{ca_file: %q}", file("server.pem")), "", false, "certificate required"},
	} {
		t.Run(name, func(t *testing.T) {
			yaml := new(text)
			yaml.set(fmt.Sprintf("proxy: {egress_proxy: %s}\nproviders: {api: {upstream: %q, tls: %s, retry: {times: 0}}}", c.egress, provider.URL, c.tls))
			env := map[string]string{"NAME": "name", "PASSWORD": "p@ss", "https_proxy": "name:p%40ss@" + proxy, "NO_PROXY": c.noProxy}
			var options Options
			b := start(t, func(o *Options) {
				o.Source, o.Lookup = yaml.source, func(name string) (string, bool) { return env[name], env[name] != "" }
				options = *o
			})
			before := tunnels.Load()
			response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + b.Addr().String() + "/api/x")
			if err != nil {
				t.Fatal(err)
			}
			body, _ := io.ReadAll(response.Body)
			response.Body.Close()
			if (string(body) == "served") != (c.failure == "") || (tunnels.Load() > before) != c.tunnelled {
				t.Errorf("%d tunnels; %s", tunnels.Load()-before, body)
			}
			var out bytes.Buffer
			err = Diagnose(t.Context(), options, &out)
			if said := out.String(); (err == nil) != (c.failure == "") || !strings.Contains(said, c.failure) || strings.Contains(said, "tunnel") != c.tunnelled || strings.Contains(said+string(body), "p@ss") {
				t.Errorf("%v:\n%s", err, said)
			}
			if strings.Contains(out.String(), "the egress proxy at "+proxy) != (c.tunnelled || c.failure == "status 407") {
				t.Errorf("the first hop is misnamed:\n%s", &out)
			}
		})
	}
}

func TestFailedConnectionNamesTheEgressSetting(t *testing.T) {
	for name, c := range map[string]struct{ egress, noProxy, want string }{
		"ignored":  {"null", "", "set proxy.egress_proxy.from_env"},
		"dead":     {"{from_env: true}", "", "cannot connect to the egress proxy"},
		"bypassed": {"null", "127.0.0.1", ""},
	} {
		t.Run(name, func(t *testing.T) {
			yaml := new(text)
			yaml.set("proxy: {egress_proxy: " + c.egress + "}\nproviders: {api: {upstream: 'https://127.0.0.1:1', retry: {times: 0}}}")
			var options Options
			b := start(t, func(o *Options) {
				o.Source = yaml.source
				o.Lookup = environment(map[string]string{"https_proxy": "name:hidden@127.0.0.1:2", "no_proxy": c.noProxy})
				o.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
				options = *o
			})
			response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + b.Addr().String() + "/api/x")
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			body, _ := io.ReadAll(response.Body)
			var diagnosis bytes.Buffer
			if Diagnose(t.Context(), options, &diagnosis) == nil {
				t.Error("the diagnosis finds nothing")
			}
			for _, said := range []string{string(body), diagnosis.String()} {
				if !strings.Contains(said, c.want) || strings.Contains(said, "proxy.egress_proxy") != (c.want != "") || strings.Contains(said, "hidden") {
					t.Error(said)
				}
			}
		})
	}
}

// environment looks variables up in a table.
func environment(of map[string]string) func(string) (string, bool) {
	return func(name string) (string, bool) {
		value, ok := of[name]
		return value, ok
	}
}
