package node

import (
	"fmt"
	"slices"
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/testkit/waittest"
)

func TestStatsOmitUnusedProviders(t *testing.T) {
	upstream := newUpstream(t)
	b := start(t, func(o *Options) {
		o.Source = func() (*config.Document, []config.Problem, string, error) {
			doc, warnings, err := config.Parse(fmt.Appendf(nil, `
rate_limit: {}
providers:
  used: {upstream: %[1]q, auth: {type: none}}
  unused: {upstream: %[1]q, auth: {type: none}}
  lacks-key: {upstream: %[1]q, auth: {type: bearer, value_env: STATS_TEST_UNSET_KEY}}`, upstream.URL))
			return doc, warnings, "test", err
		}
	})
	b.get("/used/")
	waittest.Until(t, "the request is recorded", func() bool { return b.proxy.InFlight() == 0 })
	b.metrics.Tick(b.clock())

	var reported []string
	for _, p := range b.stats().Providers {
		reported = append(reported, p.Name)
	}
	slices.Sort(reported)
	if want := []string{"lacks-key", "used"}; !slices.Equal(reported, want) {
		t.Errorf("the statistics name %q, want %q", reported, want)
	}
	shown := b.Status().Providers
	for name, want := range map[string]string{"used": "ok", "unused": "ok", "lacks-key": "missing"} {
		if got := shown[name].Credential; got != want {
			t.Errorf("the status shows the key of %s as %q, want %q", name, got, want)
		}
	}
}
