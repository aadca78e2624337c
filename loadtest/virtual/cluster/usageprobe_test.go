package cluster

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
)

// probedProvider states that 40,000 units of the month are used.
type probedProvider struct {
	url    string
	probes atomic.Int64
	// afterProbe runs before the first probe gets its response.
	afterProbe atomic.Pointer[func()]
}

func newProbedProvider(t *testing.T) *probedProvider {
	p := &probedProvider{}
	p.url = e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		p.probes.Add(1)
		if do := p.afterProbe.Swap(nil); do != nil {
			(*do)()
		}
		_, _ = fmt.Fprint(w, `{"used":40000}`)
	})).URL
	return p
}

func (p *probedProvider) withoutAccount() string {
	return fmt.Sprintf(`providers: {other: {upstream: %q, auth: {type: none}}}`, p.url)
}

func (p *probedProvider) withAccount() string {
	return fmt.Sprintf(`plans: {p: {windows: {month: {limit: 100k, per: month}}}}
providers: {api: {upstream: %q, auth: {type: none}, plan: p,
  accounts: {main: {usage: {url: "%[1]s/key", every: 1h, window: month, used: used}}}}}`, p.url)
}

// wantCounted fails unless the status shows the provider's count long before the next regular probe.
func (p *probedProvider) wantCounted(t *testing.T, c *e2e.Client, base string, probes int64) {
	t.Helper()
	time.Sleep(15 * time.Second) // virtual
	if month := shownWindow(c, base, "api", "month"); month.Foreign != 40000 {
		t.Errorf("others have used 40000, and the status shows %v", month.Foreign)
	}
	if got := p.probes.Load(); got != probes {
		t.Errorf("the provider got %d probes, want %d", got, probes)
	}
}

func realProviders(o *cluster.Options) {
	o.RealProviders = true
	o.Lookup = secretByName
}

// A node looks for due probes once a second, so one of these accounts is added just before that.
func TestFirstProbeOfANewAccountCounts(t *testing.T) {
	for offset := time.Duration(0); offset < time.Second; offset += 200 * time.Millisecond {
		e2e.RunVirtual(t, offset.String(), func(t *testing.T) {
			p := newProbedProvider(t)
			b := start(t, 1, p.withoutAccount(), realProviders)
			b.Link(0).Delay(100 * time.Millisecond)
			time.Sleep(offset) // virtual
			b.API("PUT", "/api/v1/config?wait=30s", p.withAccount(), "Content-Type", "application/yaml", "If-Match", "*")
			p.wantCounted(t, b.Cluster.Client, b.ControlURL(), 1)
		})
	}
}

func TestFirstProbeOfAStandaloneNodeCounts(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		p := newProbedProvider(t)
		c := e2e.Start(t, 1, p.withAccount(), realProviders)
		p.wantCounted(t, c.Client, c.URL(0), 1)
	})
}

func TestProbeIsRepeatedIfItsCountWasLost(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		p := newProbedProvider(t)
		b := start(t, 1, p.withoutAccount(), realProviders)
		p.afterProbe.Store(new(b.Link(0).Cut))
		b.API("PUT", "/api/v1/config", p.withAccount(), "Content-Type", "application/yaml", "If-Match", "*")
		time.Sleep(10 * time.Second) // virtual
		b.Heal()
		b.Converged(1)
		p.wantCounted(t, b.Cluster.Client, b.ControlURL(), 2)

		b.Cut()                      // The count has arrived, so this outage needs no probe.
		time.Sleep(10 * time.Second) // virtual
		b.Heal()
		b.Converged(1)
		p.wantCounted(t, b.Cluster.Client, b.ControlURL(), 2)
	})
}

func TestFirstProbeAfterARestartInTheNextMonthCounts(t *testing.T) {
	e2e.VirtualAt(t, time.Date(2030, time.March, 31, 23, 0, 0, 0, time.UTC), func(t *testing.T) {
		p := newProbedProvider(t)
		c := e2e.Start(t, 1, p.withAccount(), realProviders)
		p.wantCounted(t, c.Client, c.URL(0), 1)
		rig.Must(t, c.Nodes[0].Stop(t.Context()))
		time.Sleep(2 * time.Hour) // virtual
		rig.Must(t, c.RestartNode(0))
		p.wantCounted(t, c.Client, c.URL(0), 2)
	})
}
