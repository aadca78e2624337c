//go:build docker

package docker

import (
	"bytes"
	"compress/gzip"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/internal/rig"
)

const memoryConfig = `rate_limit: {}
providers:
  wallets: {UP, links: [links.next], cache_key: {normalize: true}}
  prices: {UP}
  rpc: {UP, protocol: jsonrpc, websocket: {}}
`

// memoryLab is a node in a container with a memory limit, and its provider.
type memoryLab struct {
	t              *testing.T
	container, url string
	provider       *httptest.Server
	client         *http.Client
	tls            *tls.Config
	filler         []byte // gzip only halves it
	bodies         sync.Map
	gate           sync.RWMutex // A crowd locks it to stall responses or their readers.
	paid, settled  atomic.Int64 // settled counts the requests that are stalled or refused.
}

func mustRun(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command(args[0], args[1:]...).CombinedOutput() //nolint:noctx // Cleanups run after the context has ended.
	if err != nil {
		t.Fatalf("%v: %v\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// startMemoryLab takes 0 MiB for no limit. Without isPlain, the node and the provider use TLS.
func startMemoryLab(t *testing.T, image string, mib int, isPlain bool) *memoryLab {
	l, dir := &memoryLab{t: t}, t.TempDir()
	for random := rand.New(rand.NewPCG(1, 2)); len(l.filler) < 7e6; {
		l.filler = strconv.AppendUint(l.filler, random.Uint64(), 16)
	}
	l.provider = httptest.NewUnstartedServer(l)
	l.provider.Config.ErrorLog = log.New(io.Discard, "", 0)
	l.provider.StartTLS()
	t.Cleanup(l.provider.Close)
	l.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	l.tls.RootCAs.AddCert(l.provider.Certificate())
	l.client = &http.Client{Timeout: 90 * time.Second, Transport: &http.Transport{TLSClientConfig: l.tls, DisableCompression: true, MaxIdleConnsPerHost: 200}}
	key, err := x509.MarshalPKCS8PrivateKey(l.provider.TLS.Certificates[0].PrivateKey)
	certificate, trust := l.provider.Certificate().Raw, ", tls: {ca_file: /lab/cert}"
	scheme, flags := "https://", []string{"--tls-cert", "/lab/cert", "--tls-key", "/lab/key"}
	if isPlain {
		l.provider, trust, scheme, flags = httptest.NewServer(l), "", "http://", nil
		t.Cleanup(l.provider.Close)
	}
	up := fmt.Sprintf("upstream: %q%s, cache_mode: default, cache_max_body_size: 16MiB, timeout: {read: 2m, connect: 1m}", l.provider.URL, trust)
	for name, content := range map[string][]byte{
		"cert":   pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		"key":    pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		"config": []byte(strings.ReplaceAll(memoryConfig, "UP", up)),
	} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	rig.Must(t, err)
	free := httptest.NewServer(http.NotFoundHandler())
	free.Close()
	addr, size := free.Listener.Addr().String(), fmt.Sprint(mib, "m")
	l.url = scheme + addr
	l.container = mustRun(t, append([]string{
		"docker", "run", "-d", "--network", "host", "--memory", size, "--memory-swap", size, "-v", dir + ":/lab:ro", image,
		"/dataplane", "--config", "/lab/config", "--listen", addr,
	}, flags...)...)
	t.Cleanup(func() { mustRun(t, "docker", "rm", "-f", l.container) })
	l.await(func() bool { return l.send("/ready", "", false) == http.StatusOK })
	return l
}

func (l *memoryLab) await(ok func() bool) {
	l.t.Helper()
	for begin := time.Now(); !ok(); time.Sleep(10 * time.Millisecond) { //nolint:forbidigo // A container can only be polled.
		if time.Since(begin) > 30*time.Second {
			l.t.Fatal("timeout\n", mustRun(l.t, "docker", "logs", l.container))
		}
	}
}

func (l *memoryLab) stall() {
	l.settled.Add(1)
	l.gate.RLock()
	defer l.gate.RUnlock()
}

// ServeHTTP is the provider. The query has the response's size, and the flags stall and gzip.
func (l *memoryLab) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	l.paid.Add(1)
	if websocket.IsWebSocketUpgrade(r) {
		l.serveSocket(w, r)
		return
	}
	var calls []struct{ ID int }
	_ = json.NewDecoder(r.Body).Decode(&calls) // A GET has none.
	query := r.URL.Query()
	if query.Has("stall") {
		l.stall()
	}
	size, _ := strconv.Atoi(query.Get("size"))
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "max-age=600")
	if calls != nil {
		var results []string
		for _, c := range calls {
			results = append(results, fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"result":"0x%s"}`, c.ID, l.filler[:size]))
		}
		fmt.Fprintf(w, "[%s]", strings.Join(results, ","))
		return
	}
	if query.Has("gzip") {
		w.Header().Set("Content-Encoding", "gzip")
	}
	once, _ := l.bodies.LoadOrStore(size, sync.OnceValue(func() []byte { return l.wallet(size, query.Has("gzip")) }))
	body, _ := once.(func() []byte)
	w.Header().Set("Content-Length", strconv.Itoa(len(body())))
	_, _ = w.Write(body())
}

func (l *memoryLab) wallet(size int, compressed bool) []byte {
	body := fmt.Appendf(nil, `{"links":{"next":"%s/next"},"data":"%s"}`, l.provider.URL, l.filler[:size])
	if !compressed {
		return body
	}
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, _ = z.Write(body)
	_ = z.Close()
	return packed.Bytes()
}

func (l *memoryLab) serveSocket(w http.ResponseWriter, r *http.Request) {
	c, err := new(websocket.Upgrader).Upgrade(w, r, nil)
	if err != nil {
		return
	}
	for range 20 {
		_ = c.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, `{"jsonrpc":"2.0","method":"eth_subscription","params":{"result":"%s"}}`, l.filler[:2000]))
	}
	_, _, _ = c.ReadMessage()
	_ = c.Close()
}

// send returns the status, 0 for a failure, or -1 for a wallet with the provider's links.
func (l *memoryLab) send(path, body string, isSlowReader bool) int {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	request, _ := http.NewRequestWithContext(l.t.Context(), method, l.url+path, strings.NewReader(body))
	response, err := l.client.Do(request)
	if err != nil {
		return 0
	}
	defer func() { _ = response.Body.Close() }()
	if isSlowReader && response.StatusCode == http.StatusOK {
		l.stall()
	}
	start, _ := io.ReadAll(io.LimitReader(response.Body, 100))
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return 0
	}
	if strings.HasPrefix(path, "/wallets") && bytes.Contains(start, []byte(l.provider.URL)) {
		return -1
	}
	return response.StatusCode
}

func (l *memoryLab) peakMiB() int {
	text, _ := os.ReadFile("/proc/" + mustRun(l.t, "docker", "inspect", "-f", "{{.State.Pid}}", l.container) + "/status")
	found := regexp.MustCompile(`VmHWM:\s+(\d+)`).FindSubmatch(text)
	if found == nil {
		l.t.Fatal("the node was killed")
	}
	kib, _ := strconv.Atoi(string(found[1]))
	return kib >> 10
}
