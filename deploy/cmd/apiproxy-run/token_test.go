package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/deploy/oneprocess"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit"
)

func adminTokenOf(t *testing.T, g oneprocess.Group) string {
	text, err := os.ReadFile(g.Controller.AdminTokenFile())
	testkit.Must(t, err)
	return strings.TrimSpace(string(text))
}

func startWith(t *testing.T, args ...string) (oneprocess.Group, context.Context) {
	p := &proxy{stdout: io.Discard, stderr: io.Discard}
	_, err := p.readSettings(slices.Concat(anyPorts, args))
	testkit.Must(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	g, err := p.start(ctx)
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, g.Stop(ctx)) })
	return g, ctx
}

func TestOnlyTheOperatorChangesAnything(t *testing.T) {
	for _, hasHome := range []bool{true, false} {
		t.Run(fmt.Sprint("a home: ", hasHome), func(t *testing.T) {
			newFolder(t)
			t.Setenv("XDG_CONFIG_HOME", "")
			t.Setenv("HOME", map[bool]string{true: t.TempDir()}[hasHome])
			g, ctx := startWith(t)
			_, port, _ := net.SplitHostPort(g.Controller.Addr().String())
			server := "http://localhost:" + port

			request, err := http.NewRequestWithContext(ctx, http.MethodPut, server+"/api/v1/limits/global", strings.NewReader(`{"rate": 900}`))
			testkit.Must(t, err)
			response, err := http.DefaultClient.Do(request)
			testkit.Must(t, err)
			testkit.Must(t, response.Body.Close())
			if response.StatusCode != http.StatusUnauthorized {
				t.Errorf("a local program gets %s", response.Status)
			}

			for token, works := range map[string]bool{"": hasHome, adminTokenOf(t, g): true} {
				c, err := client.New(client.Options{URL: server, Token: token})
				testkit.Must(t, err)
				if _, err = c.Audits(ctx); (err == nil) != works {
					t.Errorf("with a token of %d characters: %v", len(token), err)
				}
				c.Close()
			}
		})
	}
}

func TestLostControllerIsRecoveredWithAnEscapableRestriction(t *testing.T) {
	newFolder(t)
	text, err := os.ReadFile("apiproxy.yaml")
	testkit.Must(t, err)
	restricted := string(text) + "\ncallers: {job: {addresses: [10.0.0.0/8], providers: [weather]}}\n"
	write(t, "apiproxy.yaml", restricted+"proxy: {unknown_callers: allow}")
	first, ctx := startWith(t)
	testkit.Must(t, first.Stop(ctx))
	testkit.Must(t, os.RemoveAll("apiproxy-data/controller"))
	write(t, "apiproxy.yaml", restricted)
	g, _ := startWith(t)
	expectKey(t, g.Nodes[0].Addr().String(), "one")
}

// The balancer's address opens the node without a port that other machines reach.
func TestStartDoesNotAwaitAdmission(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	common := oneprocess.Common{Dir: t.TempDir(), LogDir: t.TempDir(), Secret: "secret-of-the-nodes"}
	var g oneprocess.Group
	var err error
	g.Controller, err = oneprocess.StartController(ctx, common.ControllerOptions("127.0.0.1:0"))
	testkit.Must(t, err)
	defer func() { testkit.Must(t, g.Stop(ctx)) }()
	o := common.NodeOptions(0, "127.0.0.1:0", g.Controller.NATSAddr())
	o.BalancerAddress, o.DrainDelay = "0.0.0.0", 0
	n, err := oneprocess.StartNode(o)
	testkit.Must(t, err)
	g.Nodes = append(g.Nodes, n)
	testkit.Must(t, g.WaitConverged(ctx, 1))
	if why := n.Unready(); !strings.Contains(why, status.StateAdmission) {
		t.Errorf("the node is %q", why)
	}
}
