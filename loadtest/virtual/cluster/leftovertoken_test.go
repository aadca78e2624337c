package cluster

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

func TestTokenOfTheLastCallerIsRefusedOnceItIsRemoved(t *testing.T) {
	const token, form = config.TokenPrefix + "AAAAAAAAAAAAAAAAAAAAAAAAAA", "application/x-www-form-urlencoded"
	for _, nodes := range []int{1, 3} {
		e2e.RunVirtual(t, fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			var leaks atomic.Int64
			upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				if strings.Contains(fmt.Sprint(r.URL, r.Header, string(body)), token) {
					leaks.Add(1)
				}
				_, _ = w.Write(body)
			}))
			b := start(t, nodes, fmt.Sprintf("rate_limit: {}\nproviders: {api: {upstream: %q}}\ncallers: {app: {tokens: [{sha256: %q}]}}", upstream.URL, config.HashedToken("", token).SHA256))
			expect := func(want int) {
				for _, url := range b.URLs("/api/x") {
					for _, r := range [][]string{
						{"", "", "X-Proxy-Token", token}, {"", "", "Authorization", "Bearer " + token}, {"", "", "X-Other", token},
						{"?proxy_token=" + token, ""}, {"?a=1&key=" + token, ""}, {"", "a=1&proxy_token=" + token, "Content-Type", form},
					} {
						if a, err := b.Try("POST", url+r[0], r[1], r[2:]...); err != nil || a.Status != want {
							t.Errorf("%v: %d %v, want %d", r, a.Status, err, want)
						}
					}
					for _, body := range []string{"a=1", "a=" + strings.Repeat("1", 200<<10)} {
						if a, err := b.Try("POST", url, body, "Content-Type", form, "Authorization", "Bearer placeholder"); err != nil || a.Body != body {
							t.Errorf("a form without a token: %d %.100s %v", a.Status, a.Body, err)
						}
					}
				}
			}
			expect(http.StatusOK)
			b.Change("DELETE", "/api/v1/callers/app?wait=10s", "")
			expect(http.StatusUnauthorized)
			if a := ask(t, b.Cluster, b.URL(0)+"/api/x?proxy_token=", "X-Proxy-Token", ""); a.Status != http.StatusOK {
				t.Errorf("an empty token gets %d", a.Status)
			}
			if a := b.Get(b.URL(0) + "/api/" + token); a.Status != http.StatusUnauthorized || leaks.Load() != 0 {
				t.Errorf("in the path it gets %d, and the provider saw it %d times", a.Status, leaks.Load())
			}
		})
	}
}

func TestEnablingDoesNotDependOnTheNodeWithTheOldToken(t *testing.T) {
	const oldToken, newToken, secondToken = "the-old-token-of-the-job", "the-new-token-of-the-job", "the-second-token-of-the-job"
	for holder, path := range map[string]string{"caller": "/api/v1/callers/job/", "token": "/api/v1/callers/job/tokens/1/"} {
		for _, isDown := range []bool{false, true} {
			for _, restarts := range []bool{false, true} {
				e2e.RunVirtual(t, fmt.Sprintf("%s, node is down: %v, controller restarts: %v", holder, isDown, restarts), func(t *testing.T) {
					values := []string{oldToken, oldToken, oldToken}
					yaml, _ := clustertest.EchoProvider(t)
					b := start(t, 3, yaml+fmt.Sprintf("callers: {job: {tokens: [{value_env: JOB}, {sha256: %q}]}}", config.HashedToken("", secondToken).SHA256), withVariable("JOB", values))
					b.API("POST", path+"disable?wait=10s", "")
					if isDown {
						b.CrashNode(2)
					}
					for i := range 2 {
						values[i] = newToken
						rig.Must(t, b.Nodes[i].Stop(t.Context()))
						rig.Must(t, b.RestartNode(i))
					}
					if restarts {
						b.MustStopController()
						rig.Must(t, b.StartController())
					}
					time.Sleep(5 * time.Second) // virtual
					if !isDown {
						a, err := b.Try("POST", b.ControlURL()+path+"enable", "", "Authorization", "Bearer "+clustertest.Token)
						if err != nil || a.Status != http.StatusConflict || !strings.Contains(a.Body, "refused at node-3;") {
							t.Errorf("while a node has the old token: %d %s %v", a.Status, a.Body, err)
						}
						if a, err := b.Try("POST", b.URL(0)+"/echo/x", "", "X-Proxy-Token", newToken); err != nil || a.Status != http.StatusUnauthorized {
							t.Errorf("after the refusal: %d %v", a.Status, err)
						}
						values[2] = newToken
						rig.Must(t, b.Nodes[2].Stop(t.Context()))
						rig.Must(t, b.RestartNode(2))
						time.Sleep(5 * time.Second) // virtual
					}
					b.API("POST", path+"enable", "")
					if isDown {
						rig.Must(t, b.RestartNode(2))
					}
					for range 2 {
						time.Sleep(10 * time.Second) // virtual
						for i, url := range b.URLs("/echo/x") {
							for token, want := range map[string]bool{oldToken: false, newToken: values[i] == newToken, secondToken: true} {
								if a, err := b.Try("POST", url, "", "X-Proxy-Token", token); err != nil || (a.Status == http.StatusOK) != want {
									t.Errorf("node %d, %s: %d %v, want served: %v", i, token, a.Status, err, want)
								}
							}
						}
						if list := b.API("GET", "/api/v1/callers", "").Body; strings.Contains(list, `"disabled"`) {
							t.Errorf("the list says %s", list)
						}
						b.restartController()
					}
				})
			}
		}
	}
}

// withVariable gives node i the i-th value as it is when the node starts, and a key for the echo provider.
func withVariable(name string, values []string) func(*cluster.Options) {
	return func(o *cluster.Options) {
		before := o.Node
		o.Node = func(i int, o *node.Options) {
			before(i, o)
			env := map[string]string{name: values[i], "ECHO_A": "secret-a"}
			o.Lookup = func(name string) (string, bool) { value, ok := env[name]; return value, ok }
		}
	}
}
