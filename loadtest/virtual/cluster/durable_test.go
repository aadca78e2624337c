package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

func ownKey(variable string) (string, bool) {
	return "secret-of-" + variable, !strings.HasPrefix(variable, "REDIS") && !strings.HasPrefix(variable, "OTEL")
}

// ownKeys gives each variable a different secret.
func ownKeys(o *cluster.Options) {
	o.Node = func(_ int, o *node.Options) { o.DrainDelay, o.Lookup = 0, ownKey }
}

// keyed is a cluster in front of an upstream that responds with the variable of the key.
type keyed struct {
	*bench
	upstream string
	limit    string
}

const soleKey = "accounts: {main: {keys: [{value_env: X}]}}"

func newKeyed(t *testing.T, limit string) *keyed {
	upstream := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, strings.TrimPrefix(r.Header.Get("X-Key"), "secret-of-"))
	}))
	return &keyed{upstream: upstream.URL, limit: limit}
}

func startKeyed(t *testing.T, limit, accounts string, changes ...func(*cluster.Options)) *keyed {
	k := newKeyed(t, limit)
	k.bench = start(t, 2, k.yaml(accounts), append([]func(*cluster.Options){ownKeys}, changes...)...)
	return k
}

func (k *keyed) yaml(accounts string) string {
	return fmt.Sprintf(`
rate_limit: {}
proxy: {cache_size: 0}
plans: {p: {windows: {month: {limit: %s, per: month}}}}
providers: {up: {prefix: /up/, upstream: %q, auth: {type: header, header: x-key}, plan: p, %s}}
`, k.limit, k.upstream, accounts)
}

func (k *keyed) put(query, accounts string) string {
	k.T.Helper()
	return k.API("PUT", "/api/v1/config?"+query, k.yaml(accounts), "Content-Type", "application/yaml", "If-Match", "*").Body
}

func (k *keyed) command(path, body string) {
	k.T.Helper()
	var s suspension
	clustertest.Decode(k.T, k.API("POST", "/api/v1/accounts/up/"+path+"?wait=20s", body).Body, &s)
	if len(s.Pending) > 0 {
		k.T.Fatalf("%s: %+v", path, s)
	}
}

// sends waits until each node has sent one request with that key. No other key may be sent.
func (k *keyed) sends(when, key string) {
	k.T.Helper()
	for _, url := range k.URLs("/up/x") {
		k.Eventually(when+": key "+key, func() bool {
			a := k.Get(url)
			if a.Status == 200 && a.Body != key {
				k.T.Fatalf("%s: key %s is sent, want %s", when, a.Body, key)
			}
			return a.Status == 200
		})
	}
}

// shows waits for the states and totals of the accounts, as in "main:ok:20:ok,disabled".
func (k *keyed) shows(want string) {
	k.T.Helper()
	var got []string
	e2e.Eventually(k.T, want, func() bool {
		got = nil
		for _, a := range k.Controller.Status().Providers["up"].Accounts {
			var keys []string
			for _, key := range a.Keys {
				keys = append(keys, key.State)
			}
			got = append(got, fmt.Sprintf("%s:%s:%v:%s", a.Name, a.State, a.Windows[0].Used, strings.Join(keys, ",")))
		}
		return regexp.MustCompile("^" + want + "$").MatchString(strings.Join(got, " "))
	}, func() string { return strings.Join(got, " ") })
}

func (k *keyed) must(errs ...error) {
	k.T.Helper()
	rig.Must(k.T, errors.Join(errs...))
}

func (k *keyed) restartNodes() {
	k.T.Helper()
	k.Transport.CloseIdleConnections()
	for i, n := range k.Nodes {
		k.must(n.Stop(context.Background()), k.RestartNode(i))
	}
}

// restartNodesAlone stops the controller, and restarts the nodes without waiting for another.
func (k *keyed) restartNodesAlone() {
	k.T.Helper()
	k.MustStopController()
	k.Transport.CloseIdleConnections()
	for i, n := range k.Nodes {
		k.must(clustertest.StopAlone(n), k.RestartNode(i))
	}
}

func TestTotalAndPauseFollowRename(t *testing.T) { e2e.Virtual(t, testTotalAndPauseFollowRename) }

func testTotalAndPauseFollowRename(t *testing.T) {
	k := startKeyed(t, "20", soleKey)
	for range 9 {
		k.sends("at first", "X")
	}
	k.shows("main:ok:18:ok")
	if body := k.put("dry_run=true", "accounts: {other: {keys: [{value_env: Z}]}}"); !strings.Contains(body, "apiproxy accounts used up/other month 18") {
		t.Errorf("no warning of a total that cannot follow: %s", body)
	}
	k.command("main/pause", "{}")
	k.put("wait=20s", "accounts: {first: {keys: [{value_env: X}]}, spare: {keys: [{value_env: Y}]}}")
	k.sends("paused and renamed", "Y")
	k.shows("first:paused:18:ok spare:ok:2:ok")
	k.command("first/resume", "{}")
	k.sends("the last two units", "X")
	k.sends("spent", "Y")
}

func TestCleanRestartsLoseNothing(t *testing.T) { e2e.Virtual(t, testCleanRestartsLoseNothing) }

func testCleanRestartsLoseNothing(t *testing.T) {
	k := startKeyed(t, "30M", soleKey)
	for i, restart := range []func(){
		func() { k.must(k.StopController(t.Context()), k.StartController()) },
		k.restartNodes,
		func() { k.put("wait=20s", strings.Replace(soleKey, "main", "other", 1)) },
		func() { k.restartNodesAlone(); k.must(k.StartController()) },
		k.restartNodes,
	} {
		k.sends("between restarts", "X")
		restart()
		k.Converged(2)
		k.shows(fmt.Sprintf(`\w+:ok:%d:ok`, 2*(i+1)))
	}
}

func TestStandaloneTotalsJoinCluster(t *testing.T) { e2e.Virtual(t, testStandaloneTotalsJoinCluster) }

func testStandaloneTotalsJoinCluster(t *testing.T) {
	k := newKeyed(t, "30M")
	k.bench = start(t, 2, k.yaml(soleKey), ownKeys, func(o *cluster.Options) { o.ControlListen = "" })
	for i := range 3 {
		k.sends("standalone", "X")
		k.restartNodes()
		if used := k.Nodes[0].Status().Providers["up"].Accounts[0].Windows[0].Used; used != float64(i+1) {
			t.Fatalf("%v used after %d requests and restarts", used, i+1)
		}
	}
	k.must(k.Stop(t.Context()))
	dir := k.Dir
	k.bench = start(t, 2, k.yaml(strings.Replace(soleKey, "main", "other", 1)), ownKeys, func(o *cluster.Options) { o.Dir, o.LogDir = dir, dir })
	k.shows("other:ok:6:ok")
	k.must(k.StopController(t.Context()), k.StartController())
	k.Converged(2)
	k.sends("joined", "X")
	k.shows("other:ok:8:ok")
}

func TestDisabledSecretStaysDisabled(t *testing.T) { e2e.Virtual(t, testDisabledSecretStaysDisabled) }

func testDisabledSecretStaysDisabled(t *testing.T) {
	k := startKeyed(t, "30M", "accounts: {main: {keys: [{value_env: X}, {value_env: Y}]}}")
	k.command("main/keys/1/disable", "{}")
	k.sends("disabled", "Y")
	k.put("wait=20s", "accounts: {main: {keys: [{value_env: Z}, {value_env: X}]}}")
	k.sends("behind a new key", "Z")
	k.shows("main:ok:4:ok,disabled")
	k.put("wait=20s", "accounts: {other: {keys: [{value_env: X}, {value_env: Z}]}}")
	k.sends("renamed", "Z")
	k.shows("other:ok:6:disabled,ok")
	k.restartNodesAlone()
	k.sends("restarted without a controller", "Z")
	k.must(k.StartController())
	k.Converged(2)
	k.command("other/keys/1/enable", "{}")
	k.sends("enabled", "X")
}

func TestHoldSurvivesNodeRestart(t *testing.T) { e2e.Virtual(t, testHoldSurvivesNodeRestart) }

func testHoldSurvivesNodeRestart(t *testing.T) {
	k := startKeyed(t, "30M", soleKey)
	k.API("POST", "/api/v1/breakers/up/trip", "{}")
	for _, url := range k.URLs("/up/x") {
		k.Eventually("held", func() bool { return k.Get(url).Status == 503 })
	}
	k.restartNodesAlone()
	k.statuses("/up/x", 503)
	k.must(k.StartController())
	k.API("POST", "/api/v1/breakers/up/reset", "{}")
	k.sends("reset", "X")
}

func TestShorterPauseReplacesLonger(t *testing.T) { e2e.Virtual(t, testShorterPauseReplacesLonger) }

func testShorterPauseReplacesLonger(t *testing.T) {
	k := startKeyed(t, "30M", soleKey)
	k.command("main/pause", `{"ttl":"1h"}`)
	k.command("main/pause", `{"ttl":"1s"}`)
	k.sends("after the shorter pause", "X")
}

// Either the file copy or the nodes are enough.
func TestLostStoreKeepsCommandsAndTotals(t *testing.T) {
	for name, lose := range map[string]func(k *keyed){
		"controller": func(k *keyed) { k.forget(k.T) },
		"all but config.json": func(k *keyed) {
			for i, n := range k.Nodes {
				k.must(clustertest.StopAlone(n), os.RemoveAll(filepath.Join(k.Dir, n.ID())), k.RestartNode(i))
			}
			path := filepath.Join(k.Dir, "controller", "config.json")
			kept, err := os.ReadFile(path)
			k.forget(k.T)
			k.must(err, os.Mkdir(filepath.Dir(path), 0o750), os.WriteFile(path, kept, 0o640))
		},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			k := startKeyed(t, "100", soleKey)
			k.put("wait=20s", "accounts: {a: {keys: [{value_env: X}, {value_env: Y}]}, b: {keys: [{value_env: Z}]}}")
			k.API("PUT", "/api/v1/accounts/up/a/windows/month/used?wait=20s", `{"used":50}`)
			k.command("a/keys/1/disable", "{}")
			k.command("b/pause", "{}")
			k.sends("before", "Y")
			k.API("POST", "/api/v1/breakers/up/trip", "{}")
			for _, n := range k.Nodes {
				k.Eventually("held", func() bool { return n.Status().Providers["up"].State == "open" })
			}
			k.must(k.StopController(t.Context()))
			lose(k)
			k.must(k.StartController())
			state := "ok"
			if name != "controller" { // The nodes have lost their stock.
				state = "unaccounted"
			}
			k.shows(`a:` + state + `:52[.0-9]*:disabled,ok b:paused:0[.0-9]*:ok`)
			k.Eventually("still held", func() bool { return k.Breaker("up").Forced != nil })
		})
	}
}

func TestReloadPublishesOnlyChangedFile(t *testing.T) {
	e2e.Virtual(t, testReloadPublishesOnlyChangedFile)
}

func testReloadPublishesOnlyChangedFile(t *testing.T) {
	k, file := newKeyed(t, "100"), filepath.Join(t.TempDir(), "config.yaml")
	write := func(variable string) error {
		return os.WriteFile(file, []byte(k.yaml(strings.Replace(soleKey, "X", variable, 1))), 0o600)
	}
	rig.Must(t, write("X"))
	k.bench = start(t, 2, k.yaml(soleKey), ownKeys, func(o *cluster.Options) { o.ConfigFile = file })
	k.put("wait=20s", strings.Replace(soleKey, "X", "Y", 1))
	k.must(k.Controller.Reload(), k.StopController(t.Context()), k.StartController())
	k.must(k.Controller.Reload())
	k.Converged(2)
	k.sends("unchanged file", "Y")
	k.must(k.StopController(t.Context()), write("Z"), k.StartController())
	k.must(k.Controller.Reload())
	k.Converged(2)
	k.sends("edited while stopped", "Z")
	if audit := k.API("GET", "/api/v1/audit", "").Body; strings.Count(audit, "SIGHUP") != 1 {
		t.Errorf("the audit: %s", audit)
	}
}

func TestUsageFollowsCostRule(t *testing.T) { e2e.Virtual(t, testUsageFollowsCostRule) }

func testUsageFollowsCostRule(t *testing.T) {
	k := startKeyed(t, "30M", soleKey)
	for _, step := range []struct{ costs, path, want string }{
		{`{"path":"/a","cost":2}`, "/up/a", "[{p/0 /a 4}]"},
		{`{"path":"/b","cost":5},{"path":"/a","cost":2}`, "/up/b", "[{p/0 /b 10} {p/1 /a 4}]"},
		{`{"path":"/a","cost":3}`, "/up/a", "[{p/0 /a 10} {p/removed//b /b 10}]"},
	} {
		k.Change("PATCH", "/api/v1/config?wait=20s", `{"plans":{"p":{"costs":[`+step.costs+`]}}}`)
		k.statuses(step.path, 200)
		k.Eventually(step.want, func() bool {
			var usage struct {
				Rows []struct {
					Key, Rule string
					Charged   int
				}
			}
			clustertest.Decode(t, k.API("GET", "/api/v1/usage?by=cost", "").Body, &usage)
			return fmt.Sprint(usage.Rows) == step.want
		})
	}
}

func TestKeyIsDisabledWithoutNodes(t *testing.T) { e2e.Virtual(t, testKeyIsDisabledWithoutNodes) }

func testKeyIsDisabledWithoutNodes(t *testing.T) {
	k := startKeyed(t, "30M", "accounts: {main: {keys: [{value_env: X}, {value_env: Y}]}}")
	k.must(k.Nodes[0].Stop(t.Context()), k.Nodes[1].Stop(t.Context()), k.StopController(t.Context()), k.StartController())
	k.API("POST", "/api/v1/accounts/up/main/keys/1/disable", "{}")
	k.put("", "accounts: {main: {keys: [{value_env: Z}, {value_env: X}, {value_env: Y}]}}")
	k.restartNodes()
	k.Converged(2)
	k.shows("main:ok:0:ok,disabled,ok")
	k.sends("a new key in front", "Z")
}

func TestSwapsUnderLoad(t *testing.T) { e2e.Virtual(t, testSwapsUnderLoad) }

func testSwapsUnderLoad(t *testing.T) {
	layouts := []string{"accounts: {a: {keys: [{value_env: X}]}, b: {keys: [{value_env: Y}]}}", "accounts: {a: {keys: [{value_env: Y}]}, b: {keys: [{value_env: X}]}}"}
	k := startKeyed(t, "100", layouts[0])
	var sent [2]atomic.Int64
	send := func(node int) {
		if a, err := k.Try("GET", k.URL(node)+"/up/x", ""); err == nil && a.Status == 200 {
			sent[a.Body[0]-'X'].Add(1)
		}
	}
	for swap := range 10 {
		e2e.Together(3, func(i int) {
			if i == 2 {
				k.put("wait=20s", layouts[(swap+1)%2])
				return
			}
			for range 6 {
				send(i)
			}
		})
	}
	k.Eventually("both are spent", func() bool {
		send(0)
		a := k.Controller.Status().Providers["up"].Accounts
		return a[0].State == "spent" && a[1].State == "spent"
	})
	const inFlight = 2 * 3 * 10 // the stock of each node may count for both accounts at each swap
	if x, y := sent[0].Load(), sent[1].Load(); x > 100 || y > 100 || x+y < 200-2*inFlight {
		t.Errorf("%d and %d of 100 each are sent", x, y)
	}
}
