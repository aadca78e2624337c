package cluster

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

const (
	fileToken = "the-token-of-the-web"
	fileKey   = "the-key-of-the-provider"
)

// secretHolders are the paths of what has a secret that only nodes can read.
var secretHolders = map[string]string{
	"caller": "/api/v1/callers/web/",
	"token":  "/api/v1/callers/web/tokens/1/",
	"key":    "/api/v1/accounts/up/default/keys/1/",
}

type secretsBench struct {
	*bench
	files clustertest.Files
}

func startWithSecretFiles(t *testing.T) secretsBench {
	files := clustertest.NewFiles(t)
	upstream := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).URL
	return secretsBench{start(t, 2, keyFileConfig(upstream, files.Write("key", fileKey))+fmt.Sprintf(
		"proxy: {unknown_callers: refuse}\ncallers: {web: {tokens: [{value_file: %q}]}}", files.Write("token", fileToken))), files}
}

// wantServed lets the cluster settle, so that a command which is undone shows.
func (b secretsBench) wantServed(want bool, token string) {
	b.T.Helper()
	time.Sleep(10 * time.Second) // virtual
	for _, url := range b.URLs("/up/x") {
		if a, err := b.Try("POST", url, "", "X-Proxy-Token", token); err != nil || (a.Status == 200) != want {
			b.T.Errorf("%s gives %d %.200s %v, want served: %v", url, a.Status, a.Body, err, want)
		}
	}
}

func (b secretsBench) stopAll() {
	for _, n := range b.Nodes {
		rig.Must(b.T, n.Stop(b.T.Context()))
	}
	b.MustStopController()
}

func (b secretsBench) startNodes() {
	for i := range b.Nodes {
		rig.Must(b.T, b.RestartNode(i))
	}
}

func TestEnablingJustAfterAControllersStartHolds(t *testing.T) {
	for holder, path := range secretHolders {
		for lost, folder := range map[string]string{"nothing": "none", "the store": "nats", "the disk": ""} {
			for _, delay := range []time.Duration{0, 200 * time.Millisecond, 1500 * time.Millisecond} {
				e2e.RunVirtual(t, fmt.Sprint(holder, ", ", lost, " is lost, nodes return after ", delay), func(t *testing.T) {
					b := startWithSecretFiles(t)
					b.API("POST", path+"disable?wait=10s", "")
					b.wantServed(false, fileToken)
					b.MustStopController()
					rig.Must(t, os.RemoveAll(filepath.Join(b.Dir, "controller", folder)))
					b.Cut()
					rig.Must(t, b.StartController())
					time.AfterFunc(delay, b.Heal)
					b.API("POST", path+"enable", "")
					b.wantServed(true, fileToken)
				})
			}
		}
	}
}

func TestEnablingWithoutNodesHoldsOrIsRefused(t *testing.T) {
	for holder, path := range secretHolders {
		for _, row := range []struct {
			name                  string
			before, after, isDone bool // It is disabled before and after the restart.
		}{
			{"never disabled", false, false, true},
			{"disabled without nodes", false, true, true},
			{"disabled beside nodes", true, false, holder == "key"}, // A key's command has recorded its secret.
			{"disabled twice", true, true, false},
		} {
			e2e.RunVirtual(t, holder+", "+row.name, func(t *testing.T) {
				b := startWithSecretFiles(t)
				if row.before {
					b.API("POST", path+"disable?wait=10s", "")
				}
				b.stopAll()
				rig.Must(t, b.StartController())
				if row.after {
					b.API("POST", path+"disable", "")
				}
				a, err := b.Try("POST", b.ControlURL()+path+"enable", "", "Authorization", "Bearer "+clustertest.Token)
				rig.Must(t, err)
				isRefused := a.Status == 503 && strings.Contains(a.Body, "Start a node")
				if (a.Status == 200) != row.isDone || isRefused == row.isDone {
					t.Fatalf("%d %s", a.Status, a.Body)
				}
				b.startNodes()
				b.wantServed(row.isDone, fileToken)
				b.API("POST", path+"enable", "")
				b.wantServed(true, fileToken)
			})
		}
	}
}

func TestEarlyEnablingLeavesAReplacedTokenDisabled(t *testing.T) {
	const replacement = "the-new-token-of-the-web"
	for _, holder := range []string{"caller", "token"} {
		e2e.RunVirtual(t, holder, func(t *testing.T) {
			b := startWithSecretFiles(t)
			b.API("POST", secretHolders[holder]+"disable?wait=10s", "")
			b.files.Write("token", replacement)
			b.wantServed(false, replacement)
			b.MustStopController()
			rig.Must(t, b.StartController())
			b.API("POST", secretHolders[holder]+"enable", "")
			b.wantServed(true, replacement)
			b.files.Write("token", fileToken)
			b.wantServed(false, fileToken)
		})
	}
}

func TestWaitingEnableDoesNotUndoALaterDisable(t *testing.T) {
	for holder, path := range secretHolders {
		for _, gap := range []time.Duration{10, 30, 45, 70, 500} {
			e2e.RunVirtual(t, fmt.Sprint(holder, " ", gap*time.Millisecond), func(t *testing.T) {
				b := startWithSecretFiles(t)
				b.MustStopController()
				b.Cut()
				rig.Must(t, b.StartController())
				time.AfterFunc(time.Second, b.Heal)
				e2e.Together(2, func(i int) {
					time.Sleep(time.Duration(i) * gap * time.Millisecond) // virtual
					b.API("POST", path+[]string{"enable", "disable"}[i], "")
				})
				b.wantServed(false, fileToken)
			})
		}
	}
}

func TestDisablingWaitsForNoNode(t *testing.T) {
	for holder, path := range secretHolders {
		e2e.RunVirtual(t, holder, func(t *testing.T) {
			b := startWithSecretFiles(t)
			b.stopAll()
			rig.Must(t, b.StartController())
			began := time.Now()
			b.API("POST", path+"disable", "")
			if waited := time.Since(began); waited > time.Second { // virtual
				t.Errorf("it took %v", waited)
			}
			b.startNodes()
			b.wantServed(false, fileToken)
		})
	}
}

func TestWaitingCommandIsRefusedIfItsNameShifts(t *testing.T) {
	const document = `
plans: {p: {windows: {month: {limit: 1M, per: month}}}}
providers: {up: {upstream: "http://127.0.0.1:1", auth: {type: bearer}, plan: p, accounts: {default: {keys: [%[1]s]}}}}
callers: {web: {tokens: [%[1]s]}}`
	for _, holder := range []string{"token", "key"} {
		for rest, want := range map[string]int{"{value_env: B}": 409, "{value_env: A}": 200} {
			e2e.RunVirtual(t, holder+" "+rest, func(t *testing.T) {
				b := secretsBench{bench: start(t, 1, fmt.Sprintf(document, "{value_env: A}, {value_env: B}"))}
				b.stopAll()
				rig.Must(t, b.StartController())
				e2e.Together(2, func(i int) {
					if i == 1 {
						time.Sleep(100 * time.Millisecond) // virtual
						b.API("PUT", "/api/v1/config", fmt.Sprintf(document, rest), "Content-Type", "application/yaml", "If-Match", "*")
						return
					}
					a, err := b.Try("POST", b.ControlURL()+secretHolders[holder]+"enable", "", "Authorization", "Bearer "+clustertest.Token)
					if err != nil || a.Status != want {
						t.Errorf("%d %s %v, want %d", a.Status, a.Body, err, want)
					}
				})
			})
		}
	}
}

func TestCommandsOnAKeyWithBasicAuth(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := start(t, 1, `
plans: {p: {windows: {month: {limit: 1M, per: month}}}}
providers: {up: {upstream: "http://127.0.0.1:1", auth: {type: basic, username_env: A}, plan: p}}`)
		for command, want := range map[string]string{"disable": `"disabled"`, "enable": `"ok"`} {
			if a := b.API("POST", secretHolders["key"]+command, ""); !strings.Contains(a.Body, want) {
				t.Errorf("%s: %s", command, a.Body)
			}
		}
	})
}
