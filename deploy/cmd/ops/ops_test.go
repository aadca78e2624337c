package main

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestHealth(t *testing.T) {
	code := http.StatusOK
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/health" {
			t.Errorf("asked for %s", r.URL.Path)
		}
		w.WriteHeader(code)
	})
	plain, secure := httptest.NewServer(handler), httptest.NewTLSServer(handler)
	defer plain.Close()
	defer secure.Close()
	addr := plain.Listener.Addr().String()
	none := func(string) string { return "" }
	if err := health([]string{"/health", addr}, none); err != nil {
		t.Error(err)
	}
	env := map[string]string{"APIPROXY_LISTEN": secure.Listener.Addr().String(), "APIPROXY_TLS_CERT": "x"}
	if err := health([]string{"/health", "127.0.0.1:1"}, func(name string) string { return env[name] }); err != nil {
		t.Errorf("the program's own address and HTTPS: %v", err)
	}
	for _, ofImage := range []string{":8080", ":8090"} {
		for _, given := range []string{addr, secure.URL} {
			env := map[string]string{"APIPROXY_LISTEN": ofImage}
			if err := health([]string{"/health", given}, func(name string) string { return env[name] }); err != nil {
				t.Errorf("%s in an image with %s: %v", given, ofImage, err)
			}
		}
	}
	code = http.StatusServiceUnavailable
	if err := health([]string{"/health", addr}, none); err == nil || !strings.Contains(err.Error(), "503") {
		t.Errorf("a 503: %v", err)
	}
}

func TestStatus(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.Write([]byte(r.URL.Path)) }))
	defer node.Close()
	addr := node.Listener.Addr().String()
	for _, env := range []map[string]string{
		{"APIPROXY_LISTEN": addr},
		{"APIPROXY_ADMIN_LISTEN": addr, "APIPROXY_LISTEN": "unused", "APIPROXY_TLS_CERT": "x"},
	} {
		var out bytes.Buffer
		if err := printStatus(func(name string) string { return env[name] }, &out); err != nil || out.String() != "/status" {
			t.Errorf("%v: %q, %v", env, out.String(), err)
		}
	}
}

func TestLocal(t *testing.T) {
	for listen, want := range map[string]string{
		":8080": "http://127.0.0.1:8080/x", "0.0.0.0:80": "http://127.0.0.1:80/x", "[::]:80": "http://127.0.0.1:80/x",
		"10.0.0.1:80": "http://10.0.0.1:80/x", "[fd00::1]:80": "http://[fd00::1]:80/x",
	} {
		if got, err := local(listen, "/x", false); err != nil || got != want {
			t.Errorf("%s: %s, %v, want %s", listen, got, err, want)
		}
	}
	if _, err := local("8080", "/x", false); err == nil {
		t.Error("a port alone was taken")
	}
}

func TestPrepare(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "secrets")
	var out bytes.Buffer
	if err := prepare(dir, "", &out); err != nil {
		t.Fatal(err)
	}
	token := read(t, filepath.Join(dir, "admin-token"))
	if secret := read(t, filepath.Join(dir, "nats-secret")); len(strings.TrimSpace(secret)) < 40 || secret == token {
		t.Errorf("the secrets are %q and %q", secret, token)
	}
	if err := prepare(dir, "", &out); err != nil {
		t.Fatal(err)
	}
	if read(t, filepath.Join(dir, "admin-token")) != token {
		t.Error("a second start made a new token")
	}
	if strings.Contains(out.String(), strings.TrimSpace(token)) {
		t.Error("the token was printed")
	}
	if err := os.Truncate(filepath.Join(dir, "admin-token"), 0); err != nil && !os.IsPermission(err) {
		t.Fatal(err)
	}
	if err := prepare(dir, "", &out); err == nil || !strings.Contains(err.Error(), "empty") {
		t.Errorf("an empty secret: %v", err)
	}
	if err := prepare(filepath.Join(dir, "other"), "/x:1", &out); err == nil || !strings.Contains(err.Error(), "OPS_OWN") {
		t.Errorf("a wrong OPS_OWN: %v", err)
	}
}

// A secret has its name only after it is on the disk, and is used only after its name
// is; a disk that fails leaves none.
func TestSecretsLast(t *testing.T) {
	defer func(was func(*os.File) error) { flush = was }(flush)
	dir := t.TempDir()
	path := filepath.Join(dir, "nats-secret")
	var flushed []string
	flush = func(f *os.File) error {
		_, err := os.Stat(path)
		text, _ := os.ReadFile(f.Name())
		flushed = append(flushed, fmt.Sprintf("%s, %d bytes, named: %v", filepath.Base(f.Name()), len(text), err == nil))
		return f.Sync()
	}
	if made, err := makeSecret(path, 0o400); !made || err != nil {
		t.Fatal(made, err)
	}
	if want := []string{"nats-secret.new, 53 bytes, named: false", filepath.Base(dir) + ", 0 bytes, named: true"}; !slices.Equal(flushed, want) {
		t.Errorf("flushed %q, want %q", flushed, want)
	}
	flush = func(*os.File) error { return errors.New("the disk is broken") }
	if _, err := makeSecret(filepath.Join(dir, "admin-token"), 0o400); err == nil {
		t.Error("a broken disk took a secret")
	}
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("left behind: %v", files)
	}
}

func TestWords(t *testing.T) {
	for _, row := range []struct {
		args []string
		code int
	}{{nil, 2}, {[]string{"help"}, 0}, {[]string{"health"}, 2}, {[]string{"print", "/missing"}, 1}, {[]string{"print", "/dev/null"}, 1}, {[]string{"dance"}, 2}} {
		var out, errs bytes.Buffer
		if code := run(row.args, &out, &errs); code != row.code {
			t.Errorf("%q: %d, want %d", row.args, code, row.code)
		}
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestRefusedChownIsAWarning(t *testing.T) {
	chown = func(string, int, int) error { return os.ErrPermission }
	t.Cleanup(func() { chown = os.Chown })
	for mode, public := range map[os.FileMode]bool{0o777: true, 0o755: false} {
		logs := t.TempDir()
		err := os.Chmod(logs, mode)
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		err = prepare(t.TempDir(), logs+"/control:65533:65532", &out)
		if err != nil || !strings.Contains(out.String(), "chmod a+w") {
			t.Fatalf("%v: %s", err, &out)
		}
		info, err := os.Stat(logs + "/control")
		if err != nil {
			t.Fatal(err)
		}
		if (info.Mode()&0o002 != 0) != public {
			t.Errorf("a folder in one with mode %v has mode %v", mode, info.Mode())
		}
	}
}
