package cluster

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

// operated is a cluster that an operator changes through the controller's file and through commands.
type operated struct {
	*bench
	t              *testing.T
	file, upstream string
	requests       atomic.Int64
	lastKey        atomic.Value
}

// withFile runs a test on one node and on three. UP in the file stands for the provider's URL.
func withFile(t *testing.T, text string, test func(o *operated)) {
	for _, nodes := range []int{1, 3} {
		e2e.RunVirtual(t, fmt.Sprint("nodes=", nodes), func(t *testing.T) {
			o := &operated{t: t, file: filepath.Join(t.TempDir(), "config.yaml")}
			o.upstream = e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				o.lastKey.Store(r.Header.Get("Authorization"))
				fmt.Fprint(w, o.requests.Add(1))
			})).URL
			o.write(text)
			o.bench = start(t, nodes, "{}", func(options *cluster.Options) {
				options.Control = func(co *controller.Options) { co.Source = controller.FileSource(o.file) }
				options.Lookup = func(name string) (string, bool) { return "value-of-" + name, strings.HasSuffix(name, "_KEY") }
			})
			test(o)
		})
	}
}

func (o *operated) write(text string) {
	rig.Must(o.t, os.WriteFile(o.file, []byte(strings.ReplaceAll(text, "UP", o.upstream)), 0o600))
}

func (o *operated) reload(text string) error {
	o.write(text)
	err := o.Controller.Reload()
	o.Converged(len(o.Nodes))
	return err
}

func (o *operated) send(method, path, body string) e2e.Answer {
	got, err := o.Try(method, o.ControlURL()+"/api/v1"+path, strings.ReplaceAll(body, "UP", o.upstream),
		"Authorization", "Bearer "+clustertest.Token, "Content-Type", "application/yaml", "If-Match", "*")
	rig.Must(o.t, err)
	o.Converged(len(o.Nodes))
	return got
}

func (o *operated) command(method, path, body string) {
	o.t.Helper()
	if got := o.send(method, path, body); got.Status != http.StatusOK {
		o.t.Fatalf("%s %s: %d %s", method, body, got.Status, got.Body)
	}
}

// expect sends a request to each node.
func (o *operated) expect(want int, path, token string) {
	o.t.Helper()
	for _, url := range o.URLs(path) {
		if got, err := o.Try(http.MethodGet, url, "", "Authorization", "Bearer "+token); err != nil || got.Status != want {
			o.t.Errorf("%s: %d %s, %v; want %d", url, got.Status, got.Body, err, want)
		}
	}
}

// paidOfThree returns how many of three equal requests reach the provider.
func (o *operated) paidOfThree(path string) int64 {
	before := o.requests.Load()
	for range 3 {
		o.Get(o.URL(0) + path)
	}
	return o.requests.Load() - before
}

const leakedToken, nextToken = "the-token-that-has-leaked", "the-token-that-replaces-it"

func tokenEntry(token string) string {
	return "[{sha256: '" + config.HashedToken("", token).SHA256 + "'}]"
}

func TestReloadKeepsACommandsRule(t *testing.T) {
	file := func(rules string) string {
		return "proxy: {unknown_callers: refuse}\nproviders: {api: {upstream: UP}}\ncallers: {job: {tokens: " + tokenEntry(nextToken) + ", deny: {api: [" + rules + "]}}}"
	}
	const admin, payouts, exports = "{path: /admin*},", "{path: /payouts*},", "{path: /exports*},"
	withFile(t, file(admin), func(o *operated) {
		o.command("PATCH", "/config", "callers: {job: {deny: {api: ["+admin+payouts+"]}}}")
		if err := o.reload(file(admin + exports)); !strings.Contains(fmt.Sprint(err), "callers.job.deny.api") {
			o.t.Errorf("the edit is not refused: %v", err)
		}
		o.expect(http.StatusForbidden, "/api/payouts", nextToken)
		rig.Must(o.t, o.reload(file(admin+exports+payouts)))
		o.expect(http.StatusForbidden, "/api/payouts", nextToken)
		o.expect(http.StatusForbidden, "/api/exports", nextToken)
		o.expect(http.StatusOK, "/api/other", nextToken)
	})
}

func TestCommandKeepsThePresetsPatterns(t *testing.T) {
	withFile(t, "providers: {zerion: {preset: zerion, upstream: UP}}", func(o *operated) {
		o.command("PATCH", "/config", "providers: {zerion: {cache_bypass: [/v1/chains*]}, api: {upstream: UP}}")
		for path, want := range map[string]int64{"/zerion/v1/chains": 3, "/zerion/v1/swap/quotes": 3, "/zerion/v1/dapps": 1, "/api/jobs/next": 3} {
			if got := o.paidOfThree(path); got != want {
				o.t.Errorf("%s: %d requests are paid, want %d", path, got, want)
			}
		}
	})
}

func TestRestoreUndoesNoRotation(t *testing.T) {
	file := "proxy: {unknown_callers: refuse}\nproviders: {api: {upstream: UP, auth: {type: bearer, value_env: LEAKED_KEY}}}\ncallers: {job: {tokens: " + tokenEntry(leakedToken) + "}}"
	withFile(t, file, func(o *operated) {
		good := o.Controller.Status().Config.Revision
		o.command("PATCH", "/config", "callers: {job: {deny: {api: [{path: /today}]}}}")
		o.command("PATCH", "/config", "providers: {api: {auth: {value_env: NEXT_KEY}}}\ncallers: {job: {tokens: "+tokenEntry(nextToken)+"}}")
		o.expect(http.StatusForbidden, "/api/today", nextToken)
		for range 2 {
			o.command("POST", fmt.Sprintf("/config/revisions/%d/restore", good), "")
			o.expect(http.StatusUnauthorized, "/api/today", leakedToken)
			o.expect(http.StatusOK, "/api/today", nextToken)
			if key := o.lastKey.Load(); key != "Bearer value-of-NEXT_KEY" {
				o.t.Errorf("the provider gets %v", key)
			}
		}
		o.command("DELETE", "/callers/job", "")
		o.command("POST", fmt.Sprintf("/config/revisions/%d/restore", good), "")
		o.expect(http.StatusUnauthorized, "/api/today", leakedToken)
		o.expect(http.StatusUnauthorized, "/api/today", nextToken)
	})
}

func TestKeyInAURLIsNeverStored(t *testing.T) {
	const (
		key, account = "aB3dE5fG7hI9jK1lM3nO5", "0123456789abcdef0123456789abcdef"
		plain        = "providers: {api: {upstream: UP}}"
		withKey      = "providers: {api: {upstream: UP/v2/" + key + "}}"
	)
	withFile(t, plain, func(o *operated) {
		expectRefusal := func(way, message string) {
			if !strings.Contains(message, "url_has_no_key") || strings.Contains(message, key) {
				o.t.Errorf("%s: %s", way, message)
			}
		}
		expectRefusal("a patch", o.send("PATCH", "/config", withKey).Body)
		expectRefusal("a whole document", o.send("PUT", "/config", withKey).Body)
		expectRefusal("an edit", fmt.Sprint(o.reload(withKey)))
		rig.Must(o.t, filepath.WalkDir(o.Dir, func(path string, _ os.DirEntry, _ error) error {
			if text, _ := os.ReadFile(path); strings.Contains(string(text), key) {
				o.t.Errorf("%s has the key", path)
			}
			return nil
		}))

		rig.Must(o.t, o.reload("providers: {api: {upstream: UP/"+account+", url_has_no_key: true}}"))
		o.command("PATCH", "/config", "providers: {copy: {upstream: UP/"+account+"}, other: {upstream: UP/1"+account+", url_has_no_key: true}}")
		o.command("PUT", "/config", o.send("GET", "/config", "").Body)
		o.expect(http.StatusOK, "/copy/today", "")

		for _, n := range o.Nodes {
			rig.Must(o.t, n.Stop(context.Background()))
		}
		o.MustStopController()
		o.forget(o.t)
		o.write(withKey)
		expectRefusal("a first start", fmt.Sprint(o.StartController()))
	})
}

func TestStandaloneNodeHidesAKeyInAURL(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		const key = "aB3dE5fG7hI9jK1lM3nO5"
		provider := e2e.NewServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v2/"+key+"/today" {
				panic(http.ErrAbortHandler)
			}
		}))
		file := filepath.Join(t.TempDir(), "config.yaml")
		rig.Must(t, os.WriteFile(file, fmt.Appendf(nil, "providers: {api: {upstream: %s/v2/%s}}", provider.URL, key), 0o600))
		c := e2e.Start(t, 1, "{}", func(o *cluster.Options) { o.ConfigFile = file })
		for path, want := range map[string]int{"/api/today": http.StatusOK, "/api/broken": http.StatusBadGateway, "/status": http.StatusOK, "/metrics": http.StatusOK} {
			if got := c.Client.Get(c.URL(0) + path); got.Status != want || strings.Contains(got.Body, key) {
				t.Errorf("%s: %d %.300s", path, got.Status, got.Body)
			}
		}
		rig.Must(t, c.Nodes[0].Stop(context.Background()))
		rig.Must(t, filepath.WalkDir(c.Dir, func(path string, _ os.DirEntry, _ error) error {
			if text, _ := os.ReadFile(path); strings.Contains(string(text), key) {
				t.Errorf("%s has the key", path)
			}
			return nil
		}))
	})
}
