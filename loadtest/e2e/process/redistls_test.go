package process

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/rig"
)

// With REDIS_TLS nodes share their cache in a Redis whose certificate the system trusts, and
// in no other.
func TestRedisWithTLS(t *testing.T) {
	redis, provider, relay := e2e.StartRedis(t), startProvider(t), httptest.NewTLSServer(nil)
	t.Cleanup(relay.Close)
	trusted, err := rig.WriteTrusted(t.TempDir(), relay.Certificate().Raw)
	if err != nil {
		t.Fatal(err)
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: relay.TLS.Certificates})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go relayTo("127.0.0.1:"+redis.Port, c)
		}
	}()
	environment := redis.Environment()
	environment["REDIS_TLS"] = "true"
	_, environment["REDIS_PORT"], _ = net.SplitHostPort(l.Addr().String())
	configuration := fmt.Sprintf(`
proxy: {shared_cache_wait: 1s, cache_ttl: 10m}
providers: {coingecko: {upstream: "http://%s/coingecko", cache_mode: default, auth: {type: header, header: x-cg-pro-api-key, value_env: COINGECKO_API_KEY}}}
`, provider.Addr())
	stranger := runIn(t, environment, configuration, "-")
	environment["SSL_CERT_FILE"] = trusted
	for range 2 {
		p := runIn(t, environment, configuration, "-")
		p.Eventually("the node reaches Redis", func() bool { return p.metrics()["api_proxy_redis_connected"] == 1 })
		if status, body, err := p.get("/coingecko/test"); status != 200 || err != nil {
			t.Errorf("%d %s, %v", status, body, err)
		}
	}
	if n := provider.Stats(fakeprovider.CoinGecko).Arrivals; n != 1 {
		t.Errorf("%d questions", n)
	}
	if stranger.metrics()["api_proxy_redis_connected"] != 0 {
		t.Error("a certificate that nobody trusts was accepted")
	}
}

func relayTo(address string, c net.Conn) {
	defer func() { _ = c.Close() }()
	to, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer func() { _ = to.Close() }()
	go func() { _, _ = io.Copy(to, c); _ = to.Close() }()
	_, _ = io.Copy(c, to)
}
