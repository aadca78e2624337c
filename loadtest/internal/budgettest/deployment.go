// Package budgettest is one table of cases about budgets of tokens. Every way to run the product
// has to give the same results.
package budgettest

import (
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
)

// Deployment is one way to run the product.
type Deployment struct {
	// Nodes are the URLs that callers use, and StatusURL is the server that knows the totals.
	Nodes     []string
	StatusURL string
	// Stop ends all programs cleanly, Kill ends them as a power cut does, and Launch starts them again.
	Stop, Kill, Launch func()
}

// Starter starts a deployment with a configuration and the environment of its nodes.
type Starter func(t *testing.T, yaml string, env map[string]string) *Deployment

// Deploy starts a deployment with one team for each budget.
func Deploy(t *testing.T, start Starter, budgets ...string) []*Team {
	var teams []*Team
	var providers, callers strings.Builder
	env := map[string]string{}
	for i, budget := range budgets {
		tm, provider, caller := newTeam(t, fmt.Sprint("team", i), budget)
		teams = append(teams, tm)
		providers.WriteString(provider)
		callers.WriteString(caller)
		env[fmt.Sprint("KEY_TEAM", i)] = fmt.Sprint("sk-the-key-of-provider-", i)
	}
	d := start(t, fmt.Sprintf("rate_limit: {}\nproxy: {unknown_callers: refuse}\nproviders:\n%scallers:\n%s", &providers, &callers), env)
	d.awaitReady(t)
	for _, tm := range teams {
		tm.Deployment = d
		t.Cleanup(tm.Transport.CloseIdleConnections) // A node waits for its connections when it stops.
	}
	return teams
}

func (d *Deployment) awaitReady(t *testing.T) {
	c := e2e.NewClient(t)
	for _, node := range d.Nodes {
		c.Eventually("the node is ready", func() bool {
			a, _ := c.Try("GET", node+"/ready", "", "Connection", "close")
			return a.Status == http.StatusOK
		})
	}
}

// Run runs all cases side by side against one deployment.
func Run(t *testing.T, start Starter) {
	var budgets []string
	for _, c := range cases {
		budgets = append(budgets, c.budget)
	}
	teams := Deploy(t, start, budgets...)
	d := teams[0].Deployment
	run := func(phase string, step func(budgetCase) func(*Team)) {
		d.awaitReady(t)
		e2e.Together(len(cases), func(i int) {
			if do := step(cases[i]); do != nil {
				teams[i].Client = e2e.NewClient(labeled{t, cases[i].name + " " + phase})
				defer teams[i].Transport.CloseIdleConnections()
				do(teams[i])
			}
		})
	}
	run("at first", func(c budgetCase) func(*Team) { return c.before })
	d.Stop()
	d.Launch()
	run("after a restart", func(c budgetCase) func(*Team) { return c.between })
	d.Kill()
	d.Launch()
	run("after a crash", func(c budgetCase) func(*Team) { return c.after })
}

// labeled names the case in each failure, because virtual time allows no subtests.
type labeled struct {
	testing.TB
	label string
}

func (l labeled) Errorf(format string, args ...any) {
	l.Helper()
	l.TB.Errorf("%s: %s", l.label, fmt.Sprintf(format, args...))
}

// Fatalf ends only the goroutine of its case.
func (l labeled) Fatalf(format string, args ...any) {
	l.Helper()
	l.Errorf(format, args...)
	runtime.Goexit()
}
