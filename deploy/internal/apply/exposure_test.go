package apply

import (
	"fmt"
	"strings"
	"testing"
)

func TestOpenGrafanaNeedsItsOwnPassword(t *testing.T) {
	for _, c := range []struct {
		address, password string
		refused           bool
	}{
		{"127.0.0.1", "admin", false}, {"::1", "admin", false}, {"0.0.0.0", "s3cret", false},
		{"0.0.0.0", "admin", true}, {"", "admin", true}, {"192.0.2.1", "admin", true},
	} {
		reason := grafanaRefusal(service{Ports: []port{{Address: c.address}}, Environment: map[string]string{"GF_SECURITY_ADMIN_PASSWORD": c.password}})
		if (strings.Contains(reason, "GRAFANA_PASSWORD") && strings.Contains(reason, "reset-admin-password")) != c.refused {
			t.Errorf("%+v: %s", c, reason)
		}
	}
}

func TestPortsDoNotCloseUnasked(t *testing.T) {
	for _, c := range []struct{ running, next, variable, exported, kept, want string }{
		{running: "0.0.0.0 0.0.0.0", next: "127.0.0.1", want: "has no PROXY_BIND"},
		{running: "0.0.0.0", next: "127.0.0.1", variable: "127.0.0.1"},
		{running: "0.0.0.0", next: "127.0.0.1", exported: "127.0.0.1"},
		{running: "0.0.0.0", next: "127.0.0.1", variable: "127.0.0.1", kept: "nginx-lb", want: "without BALANCER=keep"},
		{running: "0.0.0.0", next: "0.0.0.0", kept: "nginx-lb"},
		{running: "127.0.0.1", next: "127.0.0.1", kept: "nginx-lb"},
		{next: "127.0.0.1"},
	} {
		settings := fmt.Sprintf("services: {nginx-lb: {ports: ['%s:8080:8080']}, api-proxy: {environment: {PROXY_BIND: %q}}}", c.next, c.variable)
		lines, err := closingRefusal(input{"settings": settings, "ports": c.running, "exported": c.exported, "kept": c.kept})
		if got := strings.Join(lines, " "); err != nil || !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: %s, %v", c, got, err)
		}
	}
}
