package intercept

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"errors"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestCertificateIsKeptForTheSameHosts(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "server.pem")
	for i, step := range []struct {
		host  string
		isNew bool
	}{{"a.example", true}, {"a.example", false}, {"b.example", true}} {
		if _, isNew, err := KeptCertificate(file, []string{step.host}); err != nil || isNew != step.isNew {
			t.Fatalf("start %d: new %v, %v", i, isNew, err)
		}
		stored, err := tls.LoadX509KeyPair(file, file)
		if err != nil || stored.Leaf.IsCA || !slices.Equal(stored.Leaf.DNSNames, []string{step.host}) {
			t.Fatalf("start %d: %+v, %v", i, stored.Leaf, err)
		}
		if err = WriteTrust(dir, stored, func(string) (string, bool) { return file, true }); err != nil {
			t.Fatal(err)
		}
	}
	for name, keys := range map[string]int{"server.pem": 1, "ca.pem": 0, "ca.jks": 0} {
		text, _ := os.ReadFile(filepath.Join(dir, name))
		if got := bytes.Count(text, []byte("BEGIN PRIVATE KEY")); got != keys || len(text) == 0 {
			t.Errorf("%s has %d keys, want %d", name, got, keys)
		}
	}
	if info, _ := os.Stat(file); info.Mode().Perm() != 0o600 {
		t.Errorf("server.pem has the mode %v", info.Mode())
	}
}

func TestUnavailableNodeAndUnusedProvider(t *testing.T) {
	var logged strings.Builder
	routes := new(Routes)
	routes.Add("a", "https://a.example/{key}", config.Auth{})
	routes.Add("b", "https://b.example", config.Auth{})
	node := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer node.Close()
	address, _ := url.Parse(node.URL)
	f := NewForwarder(Options{Routes: routes, Node: address, Token: func() string { return "SECRET" }, Log: log.New(&logged, "", 0)})
	for range 2 {
		response := httptest.NewRecorder()
		f.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "https://a.example/SECRET?key=SECRET", nil))
		if response.Code != 502 || !json.Valid(response.Body.Bytes()) {
			t.Errorf("got %d %s", response.Code, response.Body)
		}
	}
	f.warnOfUnused()
	want := regexp.MustCompile(`^the proxy at .* is unavailable.*\nb: no request has arrived.*\n$`)
	if !want.MatchString(logged.String()) || strings.Contains(logged.String(), "SECRET") {
		t.Errorf("the log is %q", logged.String())
	}
}

func TestRejectedCertificateGetsAdviceForEachClient(t *testing.T) {
	var logged strings.Builder
	routes := new(Routes)
	routes.Add("a", "https://a.example", config.Auth{})
	f := NewForwarder(Options{Routes: routes, Log: log.New(&logged, "", 0)})
	cert, err := newCertificate(routes.Hosts())
	if err != nil {
		t.Fatal(err)
	}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{cert}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	rejected := make(chan error, 1)
	go func() {
		_, err := tls.Dial("tcp", listener.Addr().String(), &tls.Config{ServerName: "a.example"})
		rejected <- err
	}()
	conn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	f.watchConnection(conn, http.StateNew)
	_, _ = conn.Read(make([]byte, 1))
	f.watchConnection(conn, http.StateClosed)
	for _, want := range []string{"SSL_CERT_FILE", "JAVA_TOOL_OPTIONS=", "ca.jks", "wget, mount ca.pem", "hosts entry"} {
		if !strings.Contains(logged.String(), want) {
			t.Errorf("no %q in %s", want, logged.String())
		}
	}
	refusal, ok := errors.AsType[*tls.CertificateVerificationError](<-rejected)
	if !ok || !strings.HasPrefix(refusal.UnverifiedCertificates[0].Issuer.CommonName, "API Proxy ") {
		t.Errorf("a node would not recognize the issuer: %v", refusal)
	}
}

func FuzzResolve(f *testing.F) {
	for _, seed := range []string{"/v2/key", "/nft/v3/key/x", "/rpc/../x", "/v2/k/%2e%2e/%2e%2e", "*"} {
		f.Add(seed)
	}
	routes := new(Routes)
	routes.Add("rpc", "https://a.example", config.Auth{Type: config.AuthPath, Template: "/v2/{key}"})
	f.Fuzz(func(t *testing.T, target string) {
		u, err := url.ParseRequestURI(target)
		if err != nil {
			return
		}
		p, atNode, _ := routes.resolve(&http.Request{Host: "a.example", URL: u})
		decoded, _ := url.PathUnescape(atNode)
		if p != nil && (!strings.HasPrefix(path.Clean(decoded)+"/", "/rpc/") || strings.ContainsAny(atNode, " \r\n?#")) {
			t.Errorf("%q leads to %q", target, atNode)
		}
	})
}
