package cluster

import (
	"net/http"
	"slices"
	"testing"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// In virtual time the client is on another machine, as a load balancer is.
func TestRefuseWebPages(t *testing.T) {
	for name, refuse := range map[string]bool{"turned off": false, "by default": true} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			b := start(t, 1, "{}", func(o *cluster.Options) {
				if !refuse {
					o.Node = func(_ int, o *node.Options) { o.DrainDelay, o.RefuseWebPages = 0, false }
					o.Control = func(o *controller.Options) { o.RefuseWebPages = false }
				}
			})
			const browser, foreign = "Mozilla/5.0", "rebound.example.com"
			for _, row := range []struct {
				url, host, agent, header, value string
				foreign                         bool
			}{
				{b.URL(0) + "/zerion/test", "", browser, "Origin", "https://" + foreign, true},
				{b.URL(0) + "/zerion/test", foreign, browser, "", "", true},
				{b.URL(0) + "/status", foreign, browser, "", "", true},
				{b.URL(0) + "/metrics", foreign, browser, "", "", true},
				{b.ControlURL() + "/status", foreign, browser, "", "", true},
				{b.ControlURL() + "/status", "", browser, "X-Forwarded-Host", foreign, true},
				{b.ControlURL() + "/metrics", foreign, browser, "", "", true},
				{b.URL(0) + "/zerion/test", foreign, "curl/8", "", "", false},
				{b.URL(0) + "/ready", foreign, browser, "", "", false},
				{b.URL(0) + "/status", "localhost", browser, "Sec-Fetch-Site", "cross-site", false},
				{b.ControlURL() + "/status", "", browser, "X-Forwarded-Host", "localhost:8080", false},
				{b.ControlURL() + "/metrics", foreign, "Prometheus/3", "", "", false},
			} {
				request, _ := http.NewRequest(http.MethodGet, row.url, nil)
				request.Host = row.host
				request.Header.Set("User-Agent", row.agent)
				if row.header != "" {
					request.Header.Set(row.header, row.value)
				}
				response, err := b.Cluster.Client.Do(request)
				rig.Must(t, err)
				response.Body.Close()
				want := http.StatusOK
				if refuse && row.foreign {
					want = http.StatusForbidden
				}
				if response.StatusCode != want {
					t.Errorf("%+v: got %d, want %d", row, response.StatusCode, want)
				}
			}
			advised := slices.ContainsFunc(b.Controller.Status().Advice, func(p status.Problem) bool { return p.Kind == "web_pages_allowed" })
			if advised == refuse {
				t.Errorf("the advice is %+v", b.Controller.Status().Advice)
			}
		})
	}
}
