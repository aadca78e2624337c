package cluster

import (
	"context"
	"crypto/tls"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/porttest"
)

// Followers take a new token too, so the old one does not come back with a new leader. Their
// forwarded changes go on while the leader's certificate is renewed.
func TestReplacedFilesOfThreeControllers(t *testing.T) {
	t.Parallel()
	const replacement = "a-new-and-long-admin-token"
	files := clustertest.NewFiles(t)
	tokenFile := files.Write("admin", clustertest.Token)
	cert, key := files.Renew("port", 1, time.Hour)
	natsCert, natsKey := files.Renew("nats", 1, time.Hour)
	at, all, logs := porttest.Addrs(t, 3), make([]*supervised, 3), t.TempDir()
	e2e.Together(3, func(i int) {
		c := peer(t, at, i, func(o *controller.Options) {
			o.AdminTokenFile, o.TLSCert, o.TLSKey, o.LogDir, o.NATSSecret = tokenFile, cert, key, logs, "short"
			o.NATSCA, o.NATSCert, o.NATSKey = natsCert, natsCert, natsKey
		})
		c.Transport.TLSClientConfig, c.Transport.DisableKeepAlives = &tls.Config{InsecureSkipVerify: true}, true
		c.BaseURL = func() string { return "https://" + c.Addr().String() }
		all[i] = c
	})
	leader := -1
	all[0].Eventually("a controller leads", func() bool {
		leader = slices.IndexFunc(all, (*supervised).leads)
		return leader >= 0
	})
	followers := slices.Delete(slices.Clone(all), leader, leader+1)
	change := func(c *supervised, token string) int {
		a, _ := c.Try("POST", c.BaseURL()+"/api/v1/breakers/zerion/auto", "", "Authorization", "Bearer "+token)
		if a.Status >= 500 {
			t.Log(a.Body)
		}
		return a.Status
	}
	logged := func(text string) int {
		log, _ := os.ReadFile(filepath.Join(logs, "control.log"))
		return strings.Count(string(log), text)
	}
	followers[0].ready()
	files.Renew("port", 2, time.Hour)
	for done := false; !done; {
		done = logged("TLS files replaced") == 3
		if status := change(followers[0], clustertest.Token); status != 200 {
			t.Fatalf("a change during the renewal: %d", status)
		}
	}

	files.Write("admin", replacement)
	all[0].Eventually("all have the new token", func() bool { return logged("admin token replaced") == 3 })
	rig.Must(t, all[leader].Stop(context.Background()))
	for _, c := range followers {
		c.Eventually("the new token works", func() bool { return change(c, replacement) == 200 })
		if status := change(c, clustertest.Token); status != 401 {
			t.Errorf("the old token: %d", status)
		}
	}
	for _, name := range []string{"admin token", "NATS secret", "cluster secret"} {
		if logged(`"name":"`+name+`"`) != 3 {
			t.Errorf("not each controller warns of the short %s", name)
		}
	}
}

// Both ends get a new certificate from a new authority, so the node connects again only if both
// have read all their files again.
func TestRenewedNATSCertificates(t *testing.T) {
	t.Parallel()
	files := clustertest.NewFiles(t)
	cert, key := files.Renew("nats", 1, time.Hour)
	b := start(t, 1, clustertest.HighLimits, func(o *cluster.Options) {
		o.Relays = true
		o.Control = func(o *controller.Options) { o.NATSCA, o.NATSCert, o.NATSKey = cert, cert, key }
		o.Node = func(_ int, o *node.Options) { o.DrainDelay, o.NATSCA, o.NATSCert, o.NATSKey = 0, cert, cert, key }
	})
	files.Renew("nats", 2, 90*24*time.Hour)
	b.Eventually("both have the new certificate", func() bool {
		for _, p := range b.Controller.Status().Advice {
			if p.Kind == "certificate_expires" {
				return false
			}
		}
		return true
	})
	b.Cut()
	b.Heal()
	if o := b.Change("PUT", "/api/v1/limits/global?wait=30s", `{"rate":99999}`); o.Applied != 1 {
		t.Errorf("after a new connection: %+v", o)
	}
}
