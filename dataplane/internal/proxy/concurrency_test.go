package proxy

import (
	"net/http"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/sys/clock/clocktest"
	"apiproxy.internal/shared/config"
)

func TestPanicLeavesNoRequestOpen(t *testing.T) {
	for name, row := range map[string]struct {
		reply string
		plant func(p *Proxy)
	}{
		"before anything is sent": {"", func(p *Proxy) { p.Via = func() string { panic("bug") } }},
		"afterwards": {"", func(p *Proxy) {
			p.UpstreamFailed = func(string, outcome.AttemptOutcome, error, []byte, []byte) { panic("bug") }
		}},
		"while the response is settled": {okReply, func(p *Proxy) { p.Snapshot().Plans[0].Accounts[0].Terms = nil }},
	} {
		clocktest.Virtual(t, func(t *testing.T) {
			b := newProxyOn(t, newProviderHost(), replies(nil, row.reply), func(doc *config.Document) {
				withPlan(t, `{windows: {month: {limit: 100, per: month}}}`)(doc)
				api := doc.Providers["api"]
				api.MaxConcurrent = 1
				doc.Providers["api"] = api
			})
			via := b.proxy.Via
			b.proxy.Panicked = func(string, string, any, []byte) { b.proxy.Via = via }
			row.plant(b.proxy)
			response, _ := b.getInMemory("/api/x")
			time.Sleep(time.Second) // virtual
			if open := b.snap.Plans[0].Concurrent(b.proxy.Clock()); open != 0 || response.StatusCode != http.StatusInternalServerError {
				t.Errorf("%s: %d are open after status %d", name, open, response.StatusCode)
			}
		})
	}
}
