package cluster

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

// echoRequest quotes the request in a JSON-RPC result. The last segment of the path says how that is sent.
func echoRequest(w http.ResponseWriter, r *http.Request) {
	user, password, _ := r.BasicAuth()
	padding, _ := strconv.Atoi(r.URL.Query().Get("padding"))
	text := fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"result":%q}`, fmt.Sprint(strings.Repeat(".", padding), r.URL, r.Header, " user ", user, " ", password))
	w.Header().Set("Cache-Control", "max-age=60")
	w.Header().Set("Content-Type", "application/json")
	switch r.URL.Path[strings.LastIndexByte(r.URL.Path, '/')+1:] {
	case "gzip":
		w.Header().Set("Content-Encoding", "gzip")
		z := gzip.NewWriter(w)
		_, _ = io.WriteString(z, text)
		_ = z.Close()
		return
	case "chunked":
		w.Header().Set("Content-Type", "text/plain")
		_ = http.NewResponseController(w).Flush()
	default:
		w.Header().Set("Content-Length", strconv.Itoa(len(text)))
	}
	_, _ = io.WriteString(w, text)
}

func TestNoResponseInMemoryShowsTheKey(t *testing.T) {
	const key, account = "a-key-of-16bytes", "the-id-of-the-account"
	rest := []string{"GET /length", "POST /length", "GET /gzip", "GET /chunked", "GET /length?padding=50000", "GET /length?padding=100000", "GET /chunked?padding=100000"}
	calls := []string{"POST /", "POST /?padding=100000"}
	for name, row := range map[string]struct {
		provider string
		requests []string
	}{
		"header":          {"auth: {type: header, header: X-Api-Key, value_file: KEY}", rest},
		"bearer":          {"auth: {type: bearer, value_file: KEY}", rest},
		"basic":           {"auth: {type: basic, username_file: ACCOUNT, password_file: KEY}", rest},
		"basic as a name": {"auth: {type: basic, username_file: KEY}", rest},
		"calls, path":     {"protocol: jsonrpc, auth: {type: path, template: '/v2/{key}', value_file: KEY}", calls},
		"calls, header":   {"protocol: jsonrpc, auth: {type: bearer, value_file: KEY}", calls},
	} {
		standaloneAndOnThree(t, name, func(t *testing.T, launch func(string) *e2e.Cluster) {
			files := clustertest.NewFiles(t)
			provider := strings.NewReplacer("KEY", strconv.Quote(files.Write("key", key)), "ACCOUNT", strconv.Quote(files.Write("account", account))).Replace(row.provider)
			c := launch(fmt.Sprintf("rate_limit: {}\nproxy: {cache_ttl: 1m}\nproviders: {api: {upstream: %q, %s}}", e2e.NewServer(t, http.HandlerFunc(echoRequest)).URL, provider))
			for _, request := range row.requests {
				method, path, _ := strings.Cut(request, " ")
				body := map[string]string{"POST": `{"jsonrpc":"2.0","id":1,"method":"eth_chainId"}`}[method]
				for _, url := range append(c.URLs("/api"+path), c.URL(0)+"/api"+path) {
					a := c.Client.Send(method, url, body)
					text := a.Body
					if z, err := gzip.NewReader(strings.NewReader(text)); err == nil {
						plain, _ := io.ReadAll(z)
						text = string(plain)
					}
					isMasked := strings.Contains(text, "redacted") || strings.Contains(text, "xxxxxxxx")
					if a.Status != http.StatusOK || !isMasked || strings.Contains(text, key) || (name == "basic" && !strings.Contains(text, "user "+account)) {
						t.Errorf("%s: %d %s", request, a.Status, strings.ReplaceAll(text, "..", ""))
					}
				}
			}
		})
	}
}

func TestSearchForKeysLeavesResultsUsable(t *testing.T) {
	const key, address = "a-key-of-16bytes", "operations@example.com"
	standaloneAndOnThree(t, "", func(t *testing.T, launch func(string) *e2e.Cluster) {
		upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/frames" {
				http.ServeContent(w, r, "file.txt", time.Time{}, strings.NewReader(address+" "+key+" end"))
				return
			}
			_, _ = io.WriteString(w, "frame "+key[:1])
			_ = http.NewResponseController(w).Flush()
			time.Sleep(time.Minute) // virtual
		}))
		files := clustertest.NewFiles(t)
		c := launch(fmt.Sprintf(`proxy: {cache_ttl: 1m}
providers:
  api: {upstream: %[1]q, auth: {type: bearer, value_file: %[2]q}}
  login: {upstream: %[1]q, auth: {type: basic, username_file: %[3]q, password_file: %[4]q}}`,
			upstream.URL, files.Write("key", key), files.Write("user", address), files.Write("password", "short-secret")))
		if a := ask(t, c, c.URL(0)+"/api/file", "Range", "bytes=0-40"); a.Body != address+" "+strings.Repeat("x", len(key))+" e" {
			t.Errorf("a range is %d %q", a.Status, a.Body)
		}
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.URL(0)+"/api/frames", http.NoBody)
		rig.Must(t, err)
		began := time.Now()
		response, err := c.Client.Transport.RoundTrip(request)
		rig.Must(t, err)
		defer response.Body.Close()
		_, err = io.ReadFull(response.Body, make([]byte, len("frame a")))
		if took := time.Since(began); err != nil || took > time.Second {
			t.Errorf("the first frame took %v: %v", took, err)
		}
	})
}
