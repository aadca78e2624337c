package cluster

import (
	"fmt"
	"net/http"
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
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

const appToken = "the-token-of-the-application"

// visitors try a node, in the order of the columns of TestWhoIsAdmitted.
type visitor struct {
	name   string
	client *e2e.Client
	header []string
}

func visitors(t *testing.T) []visitor {
	own, neighbour := e2e.NewClient(t), e2e.NewClientAt(t, "10.0.0.5")
	return []visitor{
		{"the own machine", own, nil},
		{"a neighbour", neighbour, nil},
		{"a neighbour with a token", neighbour, []string{"X-Proxy-Token", appToken}},
		{"a stranger", e2e.NewClientAt(t, "192.0.2.7"), nil},
		{"a stranger behind a local proxy", own, []string{"X-Forwarded-For", "192.0.2.7"}},
	}
}

func openPort(change func(o *node.Options)) func(*cluster.Options) {
	return func(o *cluster.Options) {
		o.Listen = ":0"
		o.Node = func(_ int, o *node.Options) {
			o.DrainDelay = 0
			change(o)
		}
	}
}

func statusFor(t *testing.T, v visitor, url string) int {
	a, err := v.client.Try("GET", url, "", v.header...)
	rig.Must(t, err)
	return a.Status
}

func hasKind(all []status.Problem, kind string) bool {
	return slices.ContainsFunc(all, func(p status.Problem) bool { return p.Kind == kind })
}

func TestWhoIsAdmitted(t *testing.T) {
	const trusted = "trusted_proxies: [127.0.0.0/8, 10.0.0.0/8]"
	app := "app: {tokens: [{sha256: " + config.HashedToken("", appToken).SHA256 + "}]}"
	for name, c := range map[string]struct {
		proxy, callers  string
		balancer        string
		requests, pages string
		unready, advice bool
	}{
		"nothing is stated":   {requests: "200 403 403 403 403", pages: "200 403 403 403 403", unready: true},
		"only a caller":       {callers: app, requests: "200 401 200 401 401", pages: "200 403 403 403 403", unready: true},
		"a caller by address": {callers: "app: {addresses: [10.0.0.0/8]}", requests: "200 200 401 401 401", pages: "200 200 200 403 403", unready: true},
		"allow":               {proxy: "unknown_callers: allow", callers: app, requests: "200 200 200 200 200", pages: "200 200 200 200 200", advice: true},
		"allow, no callers":   {proxy: "unknown_callers: allow", requests: "200 200 401 200 200", pages: "200 200 200 200 200", advice: true},
		"anonymous":           {callers: app + ", anonymous: {}", requests: "200 200 200 200 200", pages: "200 200 200 200 200", advice: true},
		"refuse":              {proxy: "unknown_callers: refuse", callers: app, requests: "401 401 200 401 401", pages: "200 403 403 403 403"},
		"a list":              {proxy: "allowed_ips: [10.0.0.0/8]", requests: "403 200 401 403 403", pages: "200 200 200 403 403"},
		"a list and a caller": {proxy: "allowed_ips: [10.0.0.0/8]", callers: app, requests: "403 200 200 403 403", pages: "200 200 200 403 403"},
		"a closed balancer":   {balancer: "127.0.0.1", requests: "200 200 401 200 200", pages: "200 200 200 200 200"},
		"an open balancer":    {balancer: "0.0.0.0", requests: "200 403 403 403 403", pages: "200 403 403 403 403", unready: true},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			text := fmt.Sprintf("proxy: {%s}\ncallers: {%s}", strings.TrimSuffix(trusted+", "+c.proxy, ", "), c.callers)
			b := e2e.Launch(t, 1, text, openPort(func(o *node.Options) { o.BalancerAddress = c.balancer }))
			all := visitors(t)
			for path, want := range map[string]string{"/zerion/test": c.requests, "/status": c.pages, "/metrics": c.pages, "/circuit-breaker-stats": c.pages} {
				for i, v := range all {
					if got := fmt.Sprint(statusFor(t, v, b.URL(0)+path)); got != strings.Fields(want)[i] {
						t.Errorf("%s gets %s at %s, want %s", v.name, got, path, strings.Fields(want)[i])
					}
				}
			}
			time.Sleep(2 * time.Second) // virtual; the log is written in the background
			ready, doc := all[3].client.Get(b.URL(0)+"/ready"), b.Nodes[0].Status()
			logged := strings.Count(b.Log("node-1", "error.log"), "proxy.allowed_ips")
			if (ready.Status != http.StatusOK) != c.unready || hasKind(doc.Problems, status.AdmissionUnstated) != c.unready || (logged == 1) != c.unready {
				t.Errorf("/ready is %d %s, the log has %d lines, and the problems are %+v", ready.Status, ready.Body, logged, doc.Problems)
			}
			if hasKind(doc.Advice, "proxy_open") != c.advice {
				t.Errorf("the advice is %+v", doc.Advice)
			}
		})
	}
}

func TestNobodyPosesAsTheOwnMachine(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := e2e.Launch(t, 1, "proxy: {trusted_proxies: [127.0.0.0/8, 10.0.0.0/8]}", openPort(func(*node.Options) {}))
		all := visitors(t)
		own, neighbour := all[0].client, all[1].client
		for _, v := range []visitor{
			{"a neighbour", neighbour, []string{"X-Forwarded-For", "127.0.0.1"}},
			{"a neighbour", neighbour, []string{"X-Real-IP", "::1"}},
			{"a neighbour behind a proxy that appends", own, []string{"X-Forwarded-For", "127.0.0.1, 10.0.0.5"}},
			{"a neighbour behind a proxy that appends", own, []string{"X-Forwarded-For", "junk, 10.0.0.5"}},
		} {
			for _, path := range []string{"/zerion/test", "/metrics"} {
				if got := statusFor(t, v, b.URL(0)+path); got != http.StatusForbidden {
					t.Errorf("%s with %v gets %d at %s", v.name, v.header, got, path)
				}
			}
		}
		if got := statusFor(t, visitor{client: own, header: []string{"X-Forwarded-For", "127.0.0.1"}}, b.URL(0)+"/zerion/test"); got != http.StatusOK {
			t.Errorf("the own machine behind its proxy gets %d", got)
		}
	})
}

func TestStatusNamesRefusalsBehindALocalProxy(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := e2e.Launch(t, 1, "proxy: {trusted_proxies: [127.0.0.0/8]}")
		isListed := func() bool { return hasKind(b.Nodes[0].Status().Problems, status.AdmissionUnstated) }
		before := isListed()
		got := statusFor(t, visitors(t)[4], b.URL(0)+"/zerion/test")
		if before || got != http.StatusForbidden || !isListed() || b.Nodes[0].Unready() != "" {
			t.Errorf("listed before: %t; after a %d: %t", before, got, isListed())
		}
		time.Sleep(15 * time.Minute) // virtual
		if isListed() {
			t.Error("the problem does not end")
		}
	})
}

func TestStatingAdmissionMakesTheNodesReady(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := start(t, 3, "proxy: {unknown_callers: allow}", openPort(func(*node.Options) {}))
		stranger := visitors(t)[3]
		for _, step := range []struct {
			patch string
			want  int
		}{{`{"unknown_callers": null}`, http.StatusForbidden}, {`{"allowed_ips": ["192.0.2.0/24"]}`, http.StatusOK}} {
			b.Change("PATCH", "/api/v1/config?wait=5s", `{"proxy": `+step.patch+`}`)
			isStated := step.want == http.StatusOK
			b.Cluster.Client.Eventually("the status follows", func() bool {
				return hasKind(b.Controller.Status().Problems, status.AdmissionUnstated) != isStated
			})
			for i, n := range b.Nodes {
				if got := statusFor(t, stranger, b.URL(i)+"/zerion/test"); got != step.want || (n.Unready() == "") != isStated {
					t.Errorf("after %s, %s returns %d, and is %q", step.patch, n.ID(), got, n.Unready())
				}
			}
		}
	})
}

func TestOtherMachinesNeedATokenToRead(t *testing.T) {
	for _, openReads := range []bool{false, true} {
		e2e.RunVirtual(t, fmt.Sprint("open reads: ", openReads), func(t *testing.T) {
			b := start(t, 1, "proxy: {unknown_callers: refuse}", openPort(func(o *node.Options) { o.OpenReads = openReads }), func(o *cluster.Options) {
				o.Control = func(o *controller.Options) { o.OpenReads = openReads }
			})
			all := visitors(t)
			own, stranger, forwarded := all[0], all[3], all[4]
			admin := visitor{"the admin elsewhere", stranger.client, []string{"Authorization", "Bearer " + clustertest.Token}}
			for _, path := range []string{"/status", "/api/v1/config", "/api/v1/callers", "/api/v1/usage", "/metrics", "/ready"} {
				for _, v := range []visitor{own, admin, stranger, forwarded} {
					want := http.StatusUnauthorized
					if openReads || v.name == own.name || v.name == admin.name || path == "/metrics" || path == "/ready" {
						want = http.StatusOK
					}
					if got := statusFor(t, v, b.ControlURL()+path); got != want {
						t.Errorf("%s gets %d at %s, want %d", v.name, got, path, want)
					}
				}
			}
			if got := statusFor(t, stranger, b.URL(0)+"/metrics"); (got == http.StatusOK) != openReads {
				t.Errorf("the node returns %d", got)
			}
		})
	}
}

func TestForwardedRequestIsNotLocal(t *testing.T) {
	standaloneAndOnThree(t, "defaults", func(t *testing.T, launch func(string) *e2e.Cluster) {
		c := launch("rate_limit: {}")
		for field, want := range map[string]int{
			"X-Forwarded-For: 192.0.2.7": 403, "X-Forwarded-For: 192.0.2.7, 127.0.0.1": 403, "X-Forwarded-For: 127.0.0.1, 10.0.0.5": 403,
			"X-Forwarded-For: unknown": 403, "X-Real-IP: 2001:db8::1": 403, "CF-Connecting-IP: 192.0.2.7": 403,
			"Forwarded: for=192.0.2.7": 403, `Forwarded: for=127.0.0.1, proto=https; For="[2001:db8::1]:80"`: 403, "Forwarded: for=_hidden": 403,
			"X-Forwarded-For: 127.0.0.1, ::1": 200, "X-Real-IP: ::ffff:127.0.0.1": 200, "X-Forwarded-For: ": 200, "X-Real-IP: unix:": 200,
			`Forwarded: for="[::1]:80";by=192.0.2.7`: 200, "Forwarded: proto=https": 200, "X-Forwarded-Host: example.org": 200,
		} {
			for _, url := range slices.Concat(c.URLs("/zerion/test"), c.URLs("/status"), c.URLs("/metrics")) {
				if got := ask(t, c, url, strings.SplitN(field, ": ", 2)...).Status; got != want {
					t.Errorf("%s gets %d at %s, want %d", field, got, url, want)
				}
			}
		}
		if !hasKind(c.Nodes[0].Status().Problems, status.AdmissionUnstated) {
			t.Error("the status does not name the refusals")
		}
	})
}
