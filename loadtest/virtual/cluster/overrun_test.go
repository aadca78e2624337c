package cluster

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

const shippedLostAfter = "cluster: {lost_after: 20s}\n"

func budgetOf(window string) string {
	return clustertest.Plan("alchemy", "{limit: 1M, per: month}", []int{1}) +
		"callers: {job: {addresses: [127.0.0.0/8], budgets: {alchemy: {units: " + window + "}}}}\n"
}

// spend sends requests to a node until one is refused, or most are served.
func (b *bench) spend(node, most int) (served int) {
	for served < most && b.Get(b.URL(node)+"/alchemy/bytes/1").Status == http.StatusOK {
		served++
	}
	return served
}

func (b *bench) partition(node int) {
	b.Link(node).Cut()
	b.ProbeLink(node).Cut()
}

func (b *bench) budget() status.Window { return b.Controller.Status().Budgets[0].Windows[0].Window }

func (b *bench) suggests(command string) bool {
	return slices.ContainsFunc(b.Status(b.ControlURL()).Problems, func(p status.Problem) bool {
		return p.Kind == "share_withheld" && p.Command == command
	})
}

func TestLostNodeThatStillServesKeepsThePeriod(t *testing.T) {
	const limit = 240
	for _, nodes := range []int{2, 3} {
		for _, per := range []string{"1h", "day", "month"} {
			e2e.RunVirtual(t, fmt.Sprint(nodes, " nodes, ", per), func(t *testing.T) {
				b := start(t, nodes, clustertest.Plan("alchemy", "{limit: 240, per: "+per+"}", []int{1})+shippedLostAfter)
				time.Sleep(3 * time.Second) // virtual
				b.partition(0)
				time.Sleep(25 * time.Second) // virtual
				if served := b.spend(1, 2*limit) + b.spend(0, 2*limit); served != limit {
					t.Errorf("%d of %d were served: %+v", served, limit, b.Month())
				}
			})
		}
	}
}

func TestForgetFreesTheMonth(t *testing.T) {
	const limit = 240
	for name, row := range map[string]struct {
		settings string
		unlisted bool
	}{
		"with lost_after":             {settings: shippedLostAfter},
		"without lost_after":          {},
		"after the nodes are dropped": {settings: shippedLostAfter, unlisted: true},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			b := start(t, 3, clustertest.Plan("alchemy", "{limit: 240, per: month}", []int{1})+row.settings)
			time.Sleep(3 * time.Second) // virtual
			b.VanishNode(0)
			b.VanishNode(1)
			time.Sleep(30 * time.Second) // virtual
			if row.unlisted {
				b.sleepWithoutProcesses(2*time.Hour, 2)
				if b.Node("node-1").ID != "" {
					t.Fatal("the node is still listed")
				}
			}
			served := b.spend(2, limit)
			if served > limit*11/12 {
				t.Errorf("%d were served before the operator's word", served)
			}
			for _, id := range []string{"node-1", "node-2"} {
				if !b.suggests("apiproxy nodes forget " + id) {
					t.Errorf("no command for %s: %+v", id, b.Status(b.ControlURL()).Problems)
				}
				b.API("DELETE", "/api/v1/nodes/"+id, "")
			}
			time.Sleep(2 * time.Second) // virtual
			served += b.spend(2, limit)
			if served < limit*95/100 || served > limit || b.suggests("apiproxy nodes forget node-1") {
				t.Errorf("%d of %d were served: %+v", served, limit, b.Month())
			}
		})
	}
}

// sleepWithoutProcesses lets a long time pass cheaply. It stops a node and the controller meanwhile.
func (b *bench) sleepWithoutProcesses(d time.Duration, node int) {
	b.Transport.CloseIdleConnections()
	rig.Must(b.T, b.Nodes[node].Stop(b.T.Context()))
	b.MustStopController()
	time.Sleep(d) // virtual
	rig.Must(b.T, b.StartController())
	rig.Must(b.T, b.RestartNode(node))
	time.Sleep(20 * time.Second) // virtual
}

func TestCutOffNodeKeepsAnIdleBudget(t *testing.T) {
	const limit = 240
	restart := func(b *bench) {
		b.CrashController()
		rig.Must(b.T, b.StartController())
		time.Sleep(20 * time.Second) // virtual
	}
	for name, row := range map[string]struct {
		nodes          int
		settings       string
		silence        time.Duration
		before, midway func(*bench)
	}{
		"two nodes":            {nodes: 2, silence: time.Second / 2},
		"three nodes":          {nodes: 3, silence: time.Second / 2},
		"the node is gone":     {nodes: 3, silence: 15 * time.Second},
		"the node is lost":     {nodes: 3, silence: 25 * time.Second, settings: shippedLostAfter},
		"a new leader":         {nodes: 3, silence: 15 * time.Second, before: restart},
		"a new leader, midway": {nodes: 3, silence: time.Second, midway: restart},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			b := start(t, row.nodes, budgetOf("{limit: 240, per: month}")+row.settings)
			time.Sleep(4 * time.Second) // virtual
			b.partition(0)
			time.Sleep(row.silence) // virtual
			if row.before != nil {
				row.before(b)
			}
			served := b.spend(1, limit/2)
			if row.midway != nil {
				row.midway(b)
			}
			served += b.spend(1, limit)
			alone := b.spend(0, limit)
			served += alone
			if served > limit || served < limit*9/10 || alone != limit/(8*row.nodes) {
				t.Errorf("%d of %d were served, %d of them by the node that is cut off", served, limit, alone)
			}
		})
	}
}

func TestNodeThatDiedUnheardKeepsAnIdleBudget(t *testing.T) {
	const limit = 240
	cutOff := func(b *bench) (served int) {
		b.Link(0).Cut()
		time.Sleep(4 * time.Second) // virtual
		served = b.spend(0, limit)
		b.CrashNode(0)
		return served
	}
	for name, scene := range map[string]func(*bench) int{
		"cut off": cutOff,
		"cut off, and a new leader": func(b *bench) int {
			served := cutOff(b)
			time.Sleep(5 * time.Second) // virtual
			b.CrashController()
			rig.Must(b.T, b.StartController())
			return served
		},
		"during an outage": func(b *bench) int {
			b.MustStopController()
			time.Sleep(3 * time.Second) // virtual
			served := b.spend(0, limit)
			b.CrashNode(0)
			rig.Must(b.T, b.StartController())
			return served
		},
	} {
		for _, nodes := range []int{2, 3} {
			e2e.RunVirtual(t, fmt.Sprint(name, ", ", nodes), func(t *testing.T) {
				b := start(t, nodes, budgetOf("{limit: 240, per: month}")+shippedLostAfter)
				time.Sleep(4 * time.Second) // virtual
				alone := scene(b)
				time.Sleep(15 * time.Second) // virtual
				others := b.spend(1, limit)
				if alone != limit/(8*nodes) || alone+others != limit {
					t.Errorf("%d and %d of %d were served: %+v", alone, others, limit, b.budget())
				}
				time.Sleep(2 * time.Second) // virtual
				if !b.suggests("apiproxy nodes forget node-1") {
					t.Errorf("no command: %+v", b.Status(b.ControlURL()).Problems)
				}
				b.API("DELETE", "/api/v1/nodes/node-1", "")
				time.Sleep(2 * time.Second) // virtual
				if freed := b.spend(1, limit); freed != alone {
					t.Errorf("%d were freed: %+v", freed, b.budget())
				}
			})
		}
	}
}

func TestNodesThatDieUnheardTogetherKeepOnlyTheirIdleShares(t *testing.T) {
	const limit = 240
	for _, nodes := range []int{3, 4} {
		e2e.RunVirtual(t, fmt.Sprint(nodes), func(t *testing.T) {
			b := start(t, nodes, budgetOf("{limit: 240, per: month}")+shippedLostAfter)
			time.Sleep(4 * time.Second) // virtual
			b.MustStopController()
			for i := 1; i < nodes; i++ {
				b.CrashNode(i)
			}
			rig.Must(b.T, b.StartController())
			time.Sleep(15 * time.Second) // virtual
			if got, want := b.spend(0, limit), limit-(nodes-1)*(limit/(8*nodes)); got != want {
				t.Errorf("%d were served, want %d: %+v", got, want, b.budget())
			}
		})
	}
}

func TestOrdinaryEndOfANodeCostsNoIdleBudget(t *testing.T) {
	for name, end := range map[string]func(*bench){
		"a kill": func(b *bench) { b.CrashNode(0) },
		"a stop": func(b *bench) { rig.Must(b.T, b.Nodes[0].Stop(b.T.Context())) },
		"a kill, and a new leader": func(b *bench) {
			b.CrashNode(0)
			time.Sleep(3 * time.Second) // virtual
			b.CrashController()
			rig.Must(b.T, b.StartController())
		},
		"a restart during an outage": func(b *bench) {
			b.CrashController()
			b.CrashNode(0)
			rig.Must(b.T, b.StartController())
			time.Sleep(3 * time.Second) // virtual
			rig.Must(b.T, b.RestartNode(0))
		},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			b := start(t, 3, budgetOf("{limit: 240, per: month}")+shippedLostAfter)
			time.Sleep(4 * time.Second) // virtual
			end(b)
			time.Sleep(25 * time.Second) // virtual
			if served := b.spend(1, 300); served != 240 {
				t.Errorf("%d of 240 were served: %+v", served, b.budget())
			}
		})
	}
}

func TestForgetFreesTheSharesOfAnEarlierDisk(t *testing.T) {
	const limit, path = 240, "/api/v1/nodes/node-1"
	for _, nodes := range []int{1, 3} {
		e2e.RunVirtual(t, fmt.Sprint(nodes), func(t *testing.T) {
			b := start(t, nodes, clustertest.Plan("alchemy", "{limit: 240, per: month}", []int{1})+shippedLostAfter)
			time.Sleep(3 * time.Second) // virtual
			b.ReplaceNode(0)
			time.Sleep(30 * time.Second) // virtual
			if !b.suggests("apiproxy nodes forget node-1") {
				t.Errorf("no command: %+v", b.Status(b.ControlURL()).Problems)
			}
			if a := b.API("DELETE", path, ""); !strings.Contains(string(a.Body), `"live"`) {
				t.Errorf("the response is %s", a.Body)
			}
			time.Sleep(2 * time.Second) // virtual
			if b.suggests("apiproxy nodes forget node-1") || b.Node("node-1").State != status.Live || b.Month().Standby == 0 {
				t.Errorf("afterwards: %+v, %+v", b.Node("node-1"), b.Month())
			}
			if served := b.spend(0, 2*limit); served < limit*95/100 || served > limit {
				t.Errorf("%d of %d were served: %+v", served, limit, b.Month())
			}
		})
	}
}

func TestKeptBackIdleShareReturns(t *testing.T) {
	const limit = 240
	for name, row := range map[string]struct {
		begin func(*bench) (served int)
		end   func(*bench)
	}{
		"the node reports again": {
			func(b *bench) int { b.Link(0).Cut(); return 0 },
			func(b *bench) { b.Link(0).Heal() },
		},
		"it has spent a part": {
			func(b *bench) int { b.Link(0).Cut(); return b.spend(0, 10) },
			func(b *bench) { b.Link(0).Heal() },
		},
		"it has crashed": {func(b *bench) int { b.CrashNode(0); return 0 }, func(*bench) {}},
		"it is forgotten": {
			func(b *bench) int { b.VanishNode(0); return 0 },
			func(b *bench) { b.API("DELETE", "/api/v1/nodes/node-1", "") },
		},
		"the operator enters the total": {
			func(b *bench) int { b.VanishNode(0); return 0 },
			func(b *bench) { b.API("PUT", "/api/v1/budgets/job/alchemy/windows/units/used", `{"used":20}`) },
		},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			b := start(t, 3, budgetOf("{limit: 240, per: month}"))
			time.Sleep(4 * time.Second) // virtual
			served := row.begin(b)
			time.Sleep(time.Second) // virtual
			served += b.spend(1, 20)
			time.Sleep(12 * time.Second) // virtual
			row.end(b)
			time.Sleep(10 * time.Second) // virtual
			served += b.spend(1, limit)
			if served != limit {
				t.Errorf("%d of %d were served: %+v", served, limit, b.budget())
			}
		})
	}
}

func TestIdleCallersAreServedWhileTheControllerRestarts(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		e2e.RunVirtual(t, fmt.Sprint(nodes), func(t *testing.T) {
			b := start(t, nodes, budgetOf("{limit: 240, per: month}")+shippedLostAfter)
			time.Sleep(4 * time.Second) // virtual
			b.MustStopController()
			served := 0
			for i := range 30 {
				served += b.spend(i%nodes, 1)
				time.Sleep(time.Second / 2) // virtual
			}
			rig.Must(t, b.StartController())
			time.Sleep(10 * time.Second) // virtual
			if w := b.budget(); served != 30 || w.Used != 30 || w.Unaccounted != 0 {
				t.Errorf("%d of 30 were served: %+v", served, w)
			}
		})
	}
}

// A day of 960 has an even pace of 40 an hour. At noon, when the backup is made, 120 are used: 10 an hour.
func TestRestoreChargesTheTimeSinceTheBackup(t *testing.T) {
	const used = 120
	yaml := clustertest.Plan("alchemy", "{limit: 960, per: day}", []int{1}) +
		"callers: {job: {addresses: [127.0.0.0/8], budgets: {alchemy: {units: {limit: 960, per: day}}}}}\n"
	for name, row := range map[string]struct {
		away    time.Duration
		isCopy  bool
		used    float64
		assumed float64
	}{
		"a restore":    {6*time.Hour + 3*time.Minute, true, used, 60},
		"the next day": {15*time.Hour + 3*time.Minute, true, 0, 30},
		"a move":       {time.Minute, true, used, 0},
		"a long stop":  {6 * time.Hour, false, used, 0},
	} {
		for _, nodes := range []int{1, 3} {
			e2e.RunVirtual(t, fmt.Sprint(name, ", ", nodes), func(t *testing.T) {
				b := start(t, nodes, yaml)
				b.spend(0, used)
				restart := func(away time.Duration, isCopy bool) {
					b.Transport.CloseIdleConnections()
					for _, n := range b.Nodes {
						rig.Must(t, n.Stop(t.Context()))
					}
					b.MustStopController()
					if isCopy {
						b.restore(b.backUp())
					}
					time.Sleep(away) // virtual
					rig.Must(t, b.StartController())
					for i := range nodes {
						rig.Must(t, b.RestartNode(i))
					}
					time.Sleep(5 * time.Second) // virtual
				}
				want := func(when string, used, assumed float64) {
					t.Helper()
					for _, w := range []status.Window{b.Month(), b.budget()} {
						if int(w.Used) != int(used) || w.Unaccounted != assumed || w.Foreign != 0 {
							t.Errorf("%s, want %v used and %v unaccounted: %+v", when, used, assumed, w)
						}
					}
				}
				restart(row.away, row.isCopy)
				want("at first", row.used, row.assumed)
				restart(time.Hour, false)
				want("after a restart", row.used, row.assumed)

				b.API("PUT", "/api/v1/budgets/job/alchemy/windows/units/used", `{"used":0}`)
				if w := b.budget(); w.Used != 0 || w.Unaccounted != 0 {
					t.Errorf("after the operator's figure: %+v", w)
				}
				if nodes == 1 {
					if served := b.spend(0, 960); float64(served) != 960-row.used-row.assumed {
						t.Errorf("%d were served: %+v", served, b.Month())
					}
					time.Sleep(2 * time.Second) // virtual
					refusal := b.Get(b.URL(0) + "/alchemy/bytes/1")
					if strings.Contains(string(refusal.Body), "apiproxy accounts used") != (row.assumed > 0) {
						t.Errorf("the refusal is %s", refusal.Body)
					}
				}
			})
		}
	}
}

// The window is an hour, so that a minute without requests is worth some units.
func TestRunningNodesReplaceTheAssumedUse(t *testing.T) {
	for _, since := range []int{0, 25} {
		for _, nodes := range []int{1, 3} {
			e2e.RunVirtual(t, fmt.Sprint(since, " spent, ", nodes), func(t *testing.T) {
				b := start(t, nodes, clustertest.Plan("alchemy", "{limit: 480, per: 1h}", []int{1}))
				time.Sleep(3 * time.Second) // virtual
				served := b.spend(0, 20)
				time.Sleep(3 * time.Second) // virtual
				b.MustStopController()
				backup := b.backUp()
				rig.Must(t, b.StartController())
				time.Sleep(5 * time.Second) // virtual
				served += b.spend(0, since)
				time.Sleep(time.Minute) // virtual
				b.MustStopController()
				b.restore(backup)
				rig.Must(t, b.StartController())
				time.Sleep(25 * time.Second) // virtual
				if w := b.Month(); served != 20+since || int(w.Used) != served || w.Unaccounted != 0 {
					t.Errorf("%d were served: %+v", served, w)
				}
			})
		}
	}
}

func (b *bench) backUp() (path string) {
	path = filepath.Join(b.Dir, "backup")
	rig.Must(b.T, os.CopyFS(path, os.DirFS(filepath.Join(b.Dir, "controller"))))
	return path
}

func (b *bench) restore(backup string) {
	b.forget(b.T)
	rig.Must(b.T, os.Rename(backup, filepath.Join(b.Dir, "controller")))
}
