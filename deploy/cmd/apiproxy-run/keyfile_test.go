package main

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/testkit"
)

// A revision keeps a key whose file is empty, but not if a reload publishes it.
func TestReloadWithAnEditReadsKeyFiles(t *testing.T) {
	addr, c := startProxy(t)
	file, err := os.ReadFile("apiproxy.yaml")
	testkit.Must(t, err)
	reload := func(limit, key string) {
		write(t, "weather.key", key)
		write(t, "apiproxy.yaml", strings.NewReplacer("value_env: WEATHER_KEY", "value_file: weather.key", "100000", limit).Replace(string(file)))
		_, err := c.Reload(t.Context(), client.Change{Wait: time.Minute})
		testkit.Must(t, err)
	}
	reload("100001", "secret-two")
	expectKey(t, addr, "two")
	reload("100002", "secret-three")
	expectKey(t, addr, "three")
	reload("100003", "")
	response, err := http.Get("http://" + addr + "/weather/today")
	testkit.Must(t, err)
	testkit.Must(t, response.Body.Close())
	if response.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("the revoked key gives %s", response.Status)
	}
}
