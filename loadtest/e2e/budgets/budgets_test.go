// Package budgets runs the budget table against a real process. ../../virtual/features has the other deployments.
package budgets

import (
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/budgettest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit/porttest"
)

func TestMain(m *testing.M) { e2e.Main(m) }

func TestBudgetsOfOneProcess(t *testing.T) {
	e2e.Slow(t)
	budgettest.Run(t, oneProcess)
}

func oneProcess(t *testing.T, yaml string, env map[string]string) *budgettest.Deployment {
	o := rig.Options{Seed: []byte(yaml)}
	for name, value := range env {
		o.NodeEnv = append(o.NodeEnv, name+"="+value)
	}
	c := rig.NewForTest(t, o, 0, 0)
	node, controller := porttest.Addr(t), porttest.Addr(t)
	var program *rig.Process
	d := &budgettest.Deployment{
		Nodes:     []string{"http://" + node},
		StatusURL: "http://" + controller,
		Launch: func() {
			var err error
			program, err = c.LaunchRun(node, controller)
			rig.Must(t, err)
			t.Cleanup(program.Kill)
		},
		Stop: func() {
			rig.Must(t, program.Stop())
		},
		Kill: func() { program.Kill() },
	}
	d.Launch()
	return d
}
