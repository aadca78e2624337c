package cli

import (
	"strings"
	"testing"
)

func TestCheckListen(t *testing.T) {
	for addr, want := range map[string]string{
		"": "", ":8080": "", "127.0.0.1:0": "", "localhost:8080": "", "[::1]:80": "", "0.0.0.0:65535": "",
		"8080": "use :8080 for", "*:8080": "use :8080 for", "0.0.0.0": "HOST:PORT", "http://0.0.0.0:8080": "HOST:PORT",
		":99999": "HOST:PORT", "::1:8080": "HOST:PORT", "unix:/run/x": "HOST:PORT", "8080 ssl": "HOST:PORT",
	} {
		err := CheckListen("listen", addr)
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || !strings.HasPrefix(err.Error(), "--listen ")) {
			t.Errorf("%q: %v", addr, err)
		}
	}
}

func TestCheckURLs(t *testing.T) {
	for urls, ok := range map[string]bool{
		"": true, "nats://a:4222": true, "a:4222, tls://b": true, "nats://user:canary%2F@a:4222": true, "a": true,
		"nats://user:canary@a:port": false, "a,nats://user:can ary@b": false, "nats://": false, "a,": true, ",": false, "nats://canary:canary/x@a": false,
	} {
		if err := CheckURLs("nats-url", urls); (err == nil) != ok || err != nil && strings.Contains(err.Error(), "ary") {
			t.Errorf("%q: %v", urls, err)
		}
	}
}
