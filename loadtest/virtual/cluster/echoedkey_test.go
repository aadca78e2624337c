package cluster

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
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
