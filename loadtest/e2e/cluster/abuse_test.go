package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/nats-io/nats.go"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/shared/wire"
	"apiproxy.internal/shared/wire/wiretest"
)

// A client with a node's credentials tries everything in order to have NATS write
// something for it. The controller lives and leads, and configuration, history, holds
// and breakers are as they were, everywhere.
func TestAbuse(t *testing.T) {
	t.Run("embedded", func(t *testing.T) {
		b := start(t, 2, clustertest.HighLimits, relays)
		abuse(t, b, "nats://"+b.Controller.NATSAddr(), nats.UserInfo("stranger", b.Secret()))
	})
	t.Run("external", func(t *testing.T) {
		s := startNATS(t)
		abuse(t, start(t, 2, clustertest.HighLimits, s.use), s.forNodes)
	})
}

func abuse(t *testing.T, b *bench, url string, login ...nats.Option) {
	for i := range 5 {
		b.Change("PUT", "/api/v1/limits/global?wait=30s", fmt.Sprintf(`{"rate":%d}`, 900000+i))
	}
	b.API("POST", "/api/v1/breakers/coingecko/trip", `{"reason":"maintenance"}`)
	b.API("POST", "/api/v1/breakers/alchemy/trip", `{"reason":"maintenance"}`)
	b.API("POST", "/api/v1/breakers/alchemy/reset", `{}`)
	b.Everywhere("coingecko", "open")
	b.Everywhere("alchemy", "closed")
	before := b.stores()

	nc, err := nats.Connect(url, append(login, nats.CustomInboxPrefix(wire.InboxPrefix("stranger")), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))...)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	attack := wiretest.Hostile("stranger", wiretest.Keys([]string{"zerion", "coingecko", "alchemy"}, []string{"node-1", "node-2"}))
	for range 70 { // more than the history holds
		attack = append(attack, wiretest.Message{Subject: "$JS.API.DIRECT.GET.KV_cfg.$KV.cfg.current", Reply: "$KV.cfg.current"})
	}
	for _, a := range attack {
		m := &nats.Msg{Subject: a.Subject, Reply: a.Reply, Data: []byte(a.Body)}
		if len(a.Header) > 0 {
			m.Header = nats.Header{}
			for name, value := range a.Header {
				m.Header.Set(name, value)
			}
		}
		if err := nc.PublishMsg(m); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), e2e.Patience)
	defer cancel()
	for _, subject := range []string{"$JS.API.STREAM.INFO.KV_cfg", "$JS.API.DIRECT.GET.KV_cfg.$KV.cfg.current", "$JS.API.DIRECT.GET.KV_brk.$KV.brk.zerion"} {
		if _, err := nc.RequestWithContext(ctx, subject, nil); err != nil { // what was asked before is done
			t.Errorf("%s: %v", subject, err)
		}
	}

	if after := b.stores(); !reflect.DeepEqual(after, before) {
		for what := range before {
			if after[what] != before[what] {
				t.Errorf("%s\nwas %s\nis  %s", what, before[what], after[what])
			}
		}
	}
	b.Everywhere("zerion", "closed")
	b.Everywhere("coingecko", "open")
	b.Everywhere("alchemy", "closed")
	if o := b.Change("PUT", "/api/v1/limits/global?wait=30s", `{"rate":800000}`); o.Applied != 2 || o.Nodes != 2 {
		t.Errorf("the next change: %+v", o)
	}
	if n := b.Metric(b.ControlURL(), `api_proxy_control_events_total{event="store_damaged"}`); n != 0 {
		t.Errorf("%v entries of the store were damaged", n)
	}
	select {
	case err := <-b.Controller.Failed():
		t.Errorf("the controller ends: %v", err)
	default:
	}
	// A controller that begins anew finds everything as it was.
	if err := b.StopController(ctx); err != nil {
		t.Fatal(err)
	}
	if err := b.StartController(); err != nil {
		t.Fatal(err)
	}
	b.Converged(2)
	b.Everywhere("coingecko", "open")
	if got := b.Breaker("coingecko"); got.Forced == nil || got.Forced.Reason != "maintenance" {
		t.Errorf("the hold is %+v", got)
	}
}

// stores is what the control plane has stored, as the API and the file copy tell.
func (b *bench) stores() map[string]string {
	b.T.Helper()
	all := map[string]string{}
	for _, path := range []string{"/api/v1/config", "/api/v1/config/revisions", "/api/v1/config/revisions/1", "/api/v1/breakers"} {
		all[path] = b.API("GET", path, "").Body
	}
	text, err := os.ReadFile(filepath.Join(b.Dir, "controller", "config.json"))
	if err != nil {
		b.T.Fatal(err)
	}
	all["the file copy"] = string(text)
	for i := range b.Nodes {
		var stats map[string]struct{ State string }
		clustertest.Decode(b.T, b.Get(b.URL(i)+"/circuit-breaker-stats").Body, &stats)
		all[fmt.Sprint("node ", i)] = fmt.Sprint(stats, b.Nodes[i].Status().Config)
	}
	return all
}
