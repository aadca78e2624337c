// These tests check that a restore, a restart or a rename does not forget what was spent.

package features

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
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
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// restart stops all processes cleanly, and starts them again.
func (w *watched) restart(meanwhile func()) {
	w.Client.Transport.CloseIdleConnections()
	e2e.Together(len(w.Nodes), func(i int) { rig.Must(w.t, w.Nodes[i].Stop(w.t.Context())) })
	if w.Controller != nil {
		rig.Must(w.t, w.StopController(w.t.Context()))
	}
	meanwhile()
	w.startAgain()
}

func (w *watched) startAgain() {
	if w.Controller != nil {
		rig.Must(w.t, w.StartController())
	}
	for i := range w.Nodes {
		rig.Must(w.t, w.RestartNode(i))
	}
}

// keyed is a proxy whose provider and caller have their secrets in variables.
type keyed struct {
	*watched
	file, yaml, provider string
}

const keyedYAML = `
plans: {own: {windows: {units: %s}}}
providers:
  api: {upstream: UPSTREAM, plan: own, cache_mode: "off", auth: {type: header, header: X-Key, value_env: OLD_KEY}}
callers:
  job: {tokens: [{value_env: OLD_TOKEN}], budgets: {api: {units: %s}}}
proxy: {unknown_callers: refuse}
`

const largeWindow = "{limit: 1M, per: month}"

// inEachScene runs a test in each layout, with the window in the plan and in a budget.
func inEachScene(t *testing.T, window string, test func(k *keyed, isBudget bool)) {
	secrets := map[string]string{
		"OLD_KEY": "the-key-of-the-account", "NEW_KEY": "the-key-of-the-account", "OTHER_KEY": "the-key-of-another-account",
		"OLD_TOKEN": "the-token-of-the-job", "NEW_TOKEN": "the-token-of-the-job",
	}
	for layout, nodes := range map[string]int{"standalone": 1, "run": 1, "fleet": 3} {
		for _, isBudget := range []bool{false, true} {
			t.Run(fmt.Sprint(layout, "/budget=", isBudget), func(t *testing.T) {
				e2e.VirtualAt(t, time.Date(2026, time.December, 10, 12, 0, 0, 0, time.UTC), func(t *testing.T) {
					k := &keyed{watched: &watched{t: t}, file: filepath.Join(t.TempDir(), "config.yaml"), provider: "api"}
					k.yaml = fmt.Sprintf(keyedYAML, window, largeWindow)
					if isBudget {
						k.yaml = fmt.Sprintf(keyedYAML, largeWindow, window)
					}
					k.edit("UPSTREAM", e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).URL)
					k.Cluster = e2e.Start(t, nodes, k.yaml, func(o *cluster.Options) {
						o.ConfigFile = k.file
						o.Lookup = func(name string) (string, bool) { return secrets[name], secrets[name] != "" }
						o.Node = func(_ int, o *node.Options) { o.DrainDelay, o.AdminListen = 0, "127.0.0.1:0" }
						o.Control = func(o *controller.Options) { o.ApplyFileAtStart = true }
						if layout != "standalone" {
							e2e.Controlled(o)
						}
					})
					time.Sleep(3 * time.Second) // virtual
					test(k, isBudget)
				})
			})
		}
	}
}

func (k *keyed) edit(oldAndNew ...string) {
	k.yaml = strings.NewReplacer(oldAndNew...).Replace(k.yaml)
	rig.Must(k.t, os.WriteFile(k.file, []byte(k.yaml), 0o600))
}

// try sends requests to the nodes in turn, and counts those that are served.
func (k *keyed) try(requests int) (served int) {
	for i := range requests {
		if k.Client.Get(k.URL(i%len(k.Nodes))+"/"+k.provider+"/x?proxy_token=the-token-of-the-job").Status == http.StatusOK {
			served++
		}
	}
	return served
}

var windowsOf30 = map[string]string{
	"period": "{limit: 30, per: month}", "rolling": "{limit: 30, per: 1m, shape: rolling}", "bucket": "{limit: 30, per: 1m, shape: bucket}",
}

// leftOf30 is what such a window may serve after 24 requests, the first of them at began.
func leftOf30(kind string, began time.Time) int {
	if kind == "bucket" {
		return 6 + int(time.Since(began)/(2*time.Second))
	}
	return 6
}

func TestRenameKeepsWhatWasSpent(t *testing.T) {
	for kind, window := range windowsOf30 {
		for change, variables := range map[string]string{"names": "OLD_", "names and variables": "NEW_"} {
			for _, isStopped := range []bool{true, false} {
				t.Run(fmt.Sprint(kind, "/", change, "/stopped=", isStopped), func(t *testing.T) {
					inEachScene(t, window, func(k *keyed, _ bool) {
						began, before := time.Now(), k.try(24)
						time.Sleep(time.Second) // virtual
						rename := func() { k.edit("api:", "renamed:", "job:", "task:", "OLD_", variables) }
						if isStopped {
							k.restart(rename)
						} else {
							rename()
							rig.Must(k.t, k.Reload())
						}
						k.provider = "renamed"
						time.Sleep(3 * time.Second) // virtual
						if after := k.try(30); before != 24 || after > min(leftOf30(kind, began), 20) || (kind == "period" && after != 6) {
							k.t.Errorf("%d and %d of 30 were served", before, after)
						}
					})
				})
			}
		}
	}
}

func TestAnotherKeyUnderAnotherNameHasItsOwnQuota(t *testing.T) {
	for kind, window := range windowsOf30 {
		t.Run(kind, func(t *testing.T) {
			inEachScene(t, window, func(k *keyed, isBudget bool) {
				k.try(24)
				k.edit("api:", "other:", "OLD_KEY", "OTHER_KEY")
				rig.Must(k.t, k.Reload())
				k.provider = "other"
				time.Sleep(3 * time.Second) // virtual
				// A budget belongs to the caller and the upstream, whatever the key.
				if served := k.try(24); (served == 24) == isBudget {
					k.t.Errorf("%d of 24 were served", served)
				}
			})
		})
	}
}

// syncFiles restores a backup as rsync --delete does, which leaves the files alone that have not changed.
func syncFiles(backup, dir string) error {
	removed := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		found, err := os.ReadFile(path)
		if saved, missing := os.ReadFile(backup + strings.TrimPrefix(path, dir)); err == nil && (missing != nil || !bytes.Equal(found, saved)) {
			return os.Remove(path)
		}
		return err
	})
	return errors.Join(removed, filepath.WalkDir(backup, func(path string, e fs.DirEntry, err error) error {
		to := dir + strings.TrimPrefix(path, backup)
		if _, missing := os.Stat(to); err != nil || missing == nil {
			return err
		}
		if e.IsDir() {
			return os.Mkdir(to, 0o750)
		}
		saved, err := os.ReadFile(path)
		return errors.Join(err, os.WriteFile(to, saved, 0o600))
	}))
}

func (k *keyed) crash() {
	for i := range k.Nodes {
		k.CrashNode(i)
	}
	if k.Controller != nil {
		k.CrashController()
	}
	k.Client.Transport.CloseIdleConnections()
}

func (k *keyed) units(isBudget bool) status.Window {
	if isBudget {
		return k.status().Budgets[0].Windows[0].Window
	}
	return k.window("units")
}

func (k *keyed) listsRestore() bool {
	return slices.ContainsFunc(k.status().Problems, func(p status.Problem) bool { return p.Kind == "totals_restored" })
}

// At noon 120 of a day's 960 are used, which is 10 an hour. The backup is made while the proxy runs.
func TestRestoreOfChangedFilesIsChargedAndListed(t *testing.T) {
	for _, crashes := range []bool{false, true} {
		t.Run(fmt.Sprint("crash=", crashes), func(t *testing.T) {
			inEachScene(t, "{limit: 960, per: day}", func(k *keyed, isBudget bool) {
				k.try(120)
				time.Sleep(3 * time.Second) // virtual
				backup := filepath.Join(k.t.TempDir(), "backup")
				rig.Must(k.t, os.CopyFS(backup, os.DirFS(k.Dir)))
				k.try(50)
				time.Sleep(3 * time.Second) // virtual
				restore := func() {
					time.Sleep(6 * time.Hour) // virtual
					rig.Must(k.t, syncFiles(backup, k.Dir))
				}
				if crashes {
					k.crash()
					restore()
					k.startAgain()
				} else {
					k.restart(restore)
				}
				time.Sleep(20 * time.Second) // virtual
				first := k.units(isBudget)
				if first.Used > 130 || first.Unaccounted < 59 || !k.listsRestore() {
					k.t.Errorf("after the restore: %+v, %+v", first, k.status().Problems)
				}

				k.restart(func() { time.Sleep(time.Hour) }) // virtual
				time.Sleep(20 * time.Second)                // virtual
				if w := k.units(isBudget); w.Unaccounted < 59 || w.Unaccounted > first.Unaccounted || !k.listsRestore() {
					k.t.Errorf("after a restart: %+v, at first %+v", w, first)
				}

				for _, owner := range []string{"accounts/api/default", "budgets/job/api"} {
					expect := func(body string, want int) {
						if a := k.enterTotal(owner, body); a.Status != want {
							k.t.Errorf("%s, %s: %d %s", owner, body, a.Status, a.Body)
						}
					}
					// In the backup of the large window, the 120 are among the units that were reserved ahead.
					if k.Controller == nil && isBudget == strings.HasPrefix(owner, "budgets") {
						expect(`{"used":119}`, http.StatusConflict)
					}
					expect(`{"used":170}`, http.StatusOK)
					if k.Controller == nil {
						expect(`{"used":171}`, http.StatusConflict)
					}
				}
				k.restart(func() {})
				time.Sleep(5 * time.Second) // virtual
				if w := k.units(isBudget); int(w.Used) != 170 || w.Unaccounted != 0 || k.listsRestore() {
					k.t.Errorf("after the operator's figure: %+v, %+v", w, k.status().Problems)
				}
			})
		})
	}
}

func (k *keyed) enterTotal(owner, body string) e2e.Answer {
	server := "http://" + k.Nodes[0].AdminAddr().String()
	if k.Controller != nil {
		server = k.ControlURL()
	}
	return k.Client.Send(http.MethodPut, server+"/api/v1/"+owner+"/windows/units/used", body)
}

func TestRestoreRefillsNoRate(t *testing.T) {
	for _, kind := range []string{"rolling", "bucket"} {
		t.Run(kind, func(t *testing.T) {
			inEachScene(t, windowsOf30[kind], func(k *keyed, _ bool) {
				backup := filepath.Join(k.t.TempDir(), "backup")
				k.restart(func() { rig.Must(k.t, os.CopyFS(backup, os.DirFS(k.Dir))) })
				time.Sleep(3 * time.Second) // virtual
				began, before := time.Now(), k.try(24)
				k.restart(func() { rig.Must(k.t, syncFiles(backup, k.Dir)) })
				time.Sleep(3 * time.Second) // virtual
				if after := k.try(30); before != 24 || after > min(leftOf30(kind, began), 20) {
					k.t.Errorf("%d and %d of 30 were served", before, after)
				}
			})
		})
	}
}

func TestRestartAndCrashAreNoRestore(t *testing.T) {
	inEachScene(t, windowsOf30["period"], func(k *keyed, isBudget bool) {
		k.try(10)
		k.restart(func() { time.Sleep(48 * time.Hour) }) // virtual
		time.Sleep(3 * time.Second)                      // virtual
		if w := k.units(isBudget); int(w.Used) != 10 || w.Unaccounted != 0 {
			k.t.Errorf("after a restart: %+v", w)
		}
		k.try(1)
		k.crash()
		k.startAgain()
		time.Sleep(3 * time.Second) // virtual
		if at := k.status().RestoredAt; !at.IsZero() {
			k.t.Errorf("restored at %v", at)
		}
		if k.Controller != nil {
			return
		}
		for _, row := range []struct {
			owner, body string
			want        int
		}{
			{"budgets/job/api", `{"used":0}`, http.StatusConflict},
			{"accounts/api/default", `{"used":0}`, http.StatusConflict},
			{"accounts/api/default", `{}`, http.StatusUnprocessableEntity},
			{"accounts/api/none", `{"used":0}`, http.StatusNotFound},
		} {
			if a := k.enterTotal(row.owner, row.body); a.Status != row.want {
				k.t.Errorf("%+v: %d %s", row, a.Status, a.Body)
			}
		}
	})
}

// A service of high priority sends 30 of the minute's 100 requests, and a job would take all.
func TestCleanRestartKeepsThePriorities(t *testing.T) {
	for _, at := range []float64{70.9, 118.9} {
		t.Run(fmt.Sprint(at), func(t *testing.T) {
			competeIn(t, func(w *watched) {
				began := time.Now().Truncate(time.Minute).Add(time.Minute)
				w.compete(0, 2, []sender{steady("high", 30).ending(at), job("a").ending(at)})
				w.restart(func() {})
				var refused, served int
				e2e.Together(2, func(which int) {
					caller, pause := []string{"a", "high"}[which], []time.Duration{100 * time.Millisecond, 2 * time.Second}[which]
					for i := 0; time.Since(began) < 178*time.Second; i++ {
						next := time.Now().Add(pause)
						a := w.Client.Get(fmt.Sprint(w.URL(i%len(w.Nodes)), "/api/", i, "?proxy_token=token-of-", caller))
						if caller == "high" && a.Status == http.StatusOK {
							served++
						} else if caller == "high" {
							refused++
						}
						time.Sleep(time.Until(next)) // virtual
					}
				})
				if refused > 0 || served < 20 {
					w.t.Errorf("the service is refused %d times, and served %d times", refused, served)
				}
			})
		})
	}
}
