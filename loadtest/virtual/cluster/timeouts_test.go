package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/host/hosttest"
)

func TestGatewayTimeoutNamesTheSettingForABadLink(t *testing.T) {
	for setting, fault := range map[string]func(*hosttest.Link){
		"timeout.connect": func(l *hosttest.Link) { l.DelayConnect(2 * time.Second) },
		"timeout.send":    func(l *hosttest.Link) { l.Buffer(1 << 10) },
	} {
		e2e.RunVirtual(t, setting, func(t *testing.T) {
			upstream := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				time.Sleep(4 * time.Second) // virtual: the body stays unread
			}))
			b := start(t, 1, fmt.Sprintf("providers: {api: {upstream: %q, timeout: {connect: 1s, send: 1s}}}", upstream.URL))
			fault(b.NodeHost(0).Link(upstream.Host))
			got := b.Send("POST", b.URL(0)+"/api/items", strings.Repeat("x", 32<<10))
			if got.Status != http.StatusGatewayTimeout || !strings.Contains(got.Body, setting+" has expired") {
				t.Errorf("got %d %s", got.Status, got.Body)
			}
		})
	}
}
