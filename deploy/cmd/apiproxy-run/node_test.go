package main

import (
	"crypto/x509"
	"encoding/pem"
	"io"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"apiproxy.internal/shared/testkit"
)

func TestNodeServesTLSAndHidesCallers(t *testing.T) {
	newFolder(t)
	file, err := os.ReadFile("apiproxy.yaml")
	testkit.Must(t, err)
	write(t, "apiproxy.yaml", string(file)+"\ncallers: {shop: {addresses: [127.0.0.0/8]}}")
	issuer := httptest.NewTLSServer(nil)
	defer issuer.Close()
	key, err := x509.MarshalPKCS8PrivateKey(issuer.TLS.Certificates[0].PrivateKey)
	testkit.Must(t, err)
	write(t, "tls.key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	write(t, "tls.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw})))
	t.Setenv("APIPROXY_HIDE_CALLER_METRICS", "true")

	var said strings.Builder
	p := &proxy{stdout: &said, stderr: io.Discard}
	_, err = p.readSettings(append([]string{"--tls-cert=tls.crt", "--tls-key=tls.key"}, anyPorts...))
	testkit.Must(t, err)
	g, err := p.start(t.Context())
	testkit.Must(t, err)
	defer func() { testkit.Must(t, g.Stop(t.Context())) }()
	t.Setenv("https_proxy", issuer.URL)
	p.welcome(g)
	base := "https://" + g.Nodes[0].Addr().String()
	if !strings.Contains(said.String(), base+"/weather/") || !strings.Contains(said.String(), "egress_proxy.from_env") {
		t.Errorf("it says %s", &said)
	}
	for _, path := range []string{"/weather/today", "/metrics"} {
		response, err := issuer.Client().Get(base + path)
		testkit.Must(t, err)
		body, err := io.ReadAll(response.Body)
		testkit.Must(t, response.Body.Close())
		if err != nil || response.StatusCode != 200 || strings.Contains(string(body), "shop") {
			t.Errorf("%s: %s, %v: %s", path, response.Status, err, body)
		}
	}
}
