package manual

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/certtest"
)

// secrets are the variables that the pages tell the reader to give the proxy.
var secrets = []string{
	"ALCHEMY_API_KEY=secret-of-alchemy", "COINGECKO_API_KEY=secret-of-coingecko", "OPENAI_API_KEY=secret-of-openai", "ZERION_API_KEY=secret-of-zerion",
	"WEATHER_API_KEY=secret-of-weather", "SPARE_RPC_KEY=secret-of-spare", "SLACK_WEBHOOK=https://hooks.slack.com/services/secret-of-slack",
	"WEATHER_API_KEY_HOSTS=api.example.com", "SPARE_RPC_KEY_HOSTS=rpc.example.com",
}

// internet is an egress proxy that leads every tunnel to [respond].
type internet struct {
	url     string
	trusted string // the file of the certificate that all hosts have
}

func newInternet(t *testing.T) internet {
	certificate := certtest.Issue(x509.Certificate{
		DNSNames: []string{"*.g.alchemy.com", "api.coingecko.com", "api.openai.com", "api.zerion.io", "hooks.slack.com", "*.example.com"},
	}, nil)
	trusted, err := rig.WriteTrusted(t.TempDir(), certificate.Leaf.Raw)
	rig.Must(t, err)

	hosts := httptest.NewUnstartedServer(http.HandlerFunc(respond))
	hosts.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	hosts.StartTLS()
	t.Cleanup(hosts.Close)
	egress := httptest.NewServer(e2e.TunnelTo(hosts.Listener.Addr().String()))
	t.Cleanup(egress.Close)
	return internet{url: egress.URL, trusted: trusted}
}

// respond stands in for all providers. It wants a key of the proxy, and no caller's token.
func respond(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	user, _, _ := r.BasicAuth()
	head := fmt.Sprint(r.URL, r.Header, user)
	switch {
	case !strings.Contains(head, "secret-of-"), strings.Contains(head, "apxc_"):
		http.Error(w, `{"error":"wrong key"}`, http.StatusUnauthorized)
	case websocket.IsWebSocketUpgrade(r):
		socket, err := new(websocket.Upgrader).Upgrade(w, r, nil)
		if err == nil {
			socket.Close() // The page shows only the handshake.
		}
	case strings.HasSuffix(r.Host, ".alchemy.com"), r.Host == "rpc.example.com":
		var c call
		json.NewDecoder(r.Body).Decode(&c)
		fmt.Fprint(w, c.response())
	case r.Host == "api.zerion.io" && strings.HasSuffix(r.URL.Path, "/portfolio"):
		fmt.Fprint(w, `{"data":{}}`)
	case bodies[r.Host+r.URL.Path] != "":
		fmt.Fprint(w, bodies[r.Host+r.URL.Path])
	default:
		http.NotFound(w, r)
	}
}

var bodies = map[string]string{
	"api.coingecko.com/api/v3/ping":            `{"gecko_says":"(V3) To the Moon!"}`,
	"api.coingecko.com/api/v3/simple/price":    `{"bitcoin":{"usd":65000}}`,
	"api.example.com/v1/today":                 `{"temperature":21}`,
	"api.example.com/v1/forecast":              `{"temperatures":[21,19,17]}`,
	"api.openai.com/v1/models":                 `{"object":"list","data":[]}`,
	"hooks.slack.com/services/secret-of-slack": "ok",
	"api.openai.com/v1/chat/completions": `{"choices":[{"message":{"role":"assistant","content":"Hello!"}}],` +
		`"usage":{"prompt_tokens":8,"completion_tokens":9,"total_tokens":17}}`,
}

// call is a JSON-RPC request.
type call struct {
	ID     json.RawMessage `json:"id"`
	Method string          `json:"method"`
}

func (c call) response() string {
	if c.Method == "eth_getBlockByNumber" {
		return fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,"result":{"number":"0x134e82a","hash":"0x%064x","timestamp":"%#x"}}`, c.ID, 1, time.Now().Unix())
	}
	result, known := map[string]string{"eth_chainId": "0x1", "eth_blockNumber": "0x134e82a", "eth_gasPrice": "0x3b9aca00"}[c.Method]
	if !known {
		return fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,"error":{"code":-32601,"message":"no such method"}}`, c.ID)
	}
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,"result":%q}`, c.ID, result)
}
