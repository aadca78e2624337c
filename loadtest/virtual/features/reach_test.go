package features

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

func TestStatusSaysWhatPacingCannotReach(t *testing.T) {
	const pacing = "stretch_ttl: {auto: true, max_age: 30s}"
	for _, c := range []struct{ settings, control, want string }{
		{pacing, "no-cache", "ignore_no_cache"},
		{pacing + ", cache_ignore: [set-cookie]", "", "cache_ignore: [must-revalidate]"},
		{pacing + `, cache_bypass: ["/*"]`, "", "cache_bypass"},
	} {
		e2e.RunVirtual(t, c.want, func(t *testing.T) {
			m := startMarketPer(t, 2, 100, "1h", c.settings)
			m.edgeAge.Store(1)
			for i := range 30 {
				_, err := m.Client.Try(http.MethodGet, m.URL(i%2)+chartPath, "", "Cache-Control", c.control)
				rig.Must(t, err)
				time.Sleep(1100 * time.Millisecond) // virtual
			}
			m.expectAccounts(t, c.want, `"forecast_at":"`, `"served_age_seconds":0`)
			if !strings.Contains(m.Client.Get(m.ControlURL()+"/metrics").Body, "api_proxy_quota_forecast_seconds{") {
				t.Error("the metrics have no forecast")
			}
		})
	}
}

func TestStatusHasTheAgeThatWasServed(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		m := startMarket(t, 2, 100, "stretch_ttl: {auto: true, max_age: 30s}")
		m.spend(50)
		m.Client.Get(m.URL(0) + chartPath)
		time.Sleep(6500 * time.Millisecond) // virtual
		m.Client.Get(m.URL(1) + chartPath)
		m.spend(0)
		m.expectAccounts(t, `"served_age_seconds":7`)
	})
}

func TestRequestWithoutAProviderIsNotCountedForPacing(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		m := startMarket(t, 1, 100, "stretch_ttl: {auto: true, max_age: 30s}")
		if got := m.Client.Get(m.URL(0) + "/unknown"); got.Status != http.StatusNotFound {
			t.Error(got)
		}
	})
}
