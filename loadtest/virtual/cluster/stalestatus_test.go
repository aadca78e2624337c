package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider"
	"apiproxy.internal/loadtest/internal/rig"
)

func TestStatusNamesStaleResponses(t *testing.T) {
	e2e.Slow(t)
	var document, page string
	e2e.Virtual(t, func(t *testing.T) {
		b := start(t, 1, "providers: {zerion: {preset: zerion, cache_ttl: 60s}}")
		read := func() {
			e2e.Together(20, func(i int) { b.Get(fmt.Sprint(b.URL(0), "/zerion/status/200?n=", i)) })
		}
		read()
		time.Sleep(65 * time.Second) // virtual
		rig.Must(t, b.Provider.SetFault(fakeprovider.Fault{ErrorRate: 1, Status: 503}))
		read()
		time.Sleep(3 * time.Second) // virtual
		document = b.Get(b.ControlURL() + "/status").Body
		response, _ := b.Try("GET", b.ControlURL()+"/status", "", "Accept", "text/html")
		page = strings.ReplaceAll(response.Body, "\u00a0", " ")
	})
	for name, text := range map[string]string{"page": page, "command": statusCommand(t, document)} {
		if !strings.Contains(text, "100 % stale responses") || !strings.Contains(text, "callers got a stale response") || strings.Contains(text, "100 % served") {
			t.Errorf("the %s does not say that callers get stale responses", name)
		}
	}
}
