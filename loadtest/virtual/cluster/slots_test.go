package cluster

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
)

// settleTime is enough for the standby shares to be stored and handed out.
const settleTime = 5 * time.Second

// zerionWith is a configuration with a preset of Zerion and the given rate limits.
func zerionWith(preset, limits string) string {
	return fmt.Sprintf("rate_limit: {%s}\ncluster: {lost_after: 20s}\nproviders: {zerion: {preset: %s}}", limits, preset)
}

// zerionWindow is a configuration whose only limit is one window of a plan.
func zerionWindow(window string) string {
	return zerionWith("zerion, plan: small", "") + "\nplans: {small: {windows: {units: " + window + "}}}"
}

// uncached sends a request that the cache cannot serve.
func (b *bench) uncached(node int) e2e.Answer {
	b.T.Helper()
	return b.Send(http.MethodPost, b.URL(node)+"/zerion/test", "")
}

// The advice names exactly the nodes that refuse once the controller has stopped.
func TestAdviceNamesTheNodesWithoutASlot(t *testing.T) {
	for name, row := range map[string]struct {
		yaml        string
		nodes       int
		busyLast    bool
		subject     string
		withoutSlot []string
	}{
		"3 a second on five nodes":   {zerionWith("zerion-developer", ""), 5, false, "zerion/default/second", []string{"node-4", "node-5"}},
		"3 a second on three nodes":  {zerionWith("zerion-developer", ""), 3, false, "", nil},
		"one busy node of three":     {zerionWith("zerion-developer", ""), 3, true, "zerion/default/second", []string{"node-2"}},
		"zerion-demo on three nodes": {zerionWith("zerion-demo", ""), 3, false, "zerion/default/second", []string{"node-2", "node-3"}},
		"zerion-demo on one node":    {zerionWith("zerion-demo", ""), 1, false, "", nil},
		"a provider's rate limit":    {zerionWith("zerion, plan: ''", "per_provider: {zerion: {rate: 2, burst: 2}}"), 3, false, "zerion", []string{"node-3"}},
		"the global rate limit":      {zerionWith("zerion, plan: ''", "global: {rate: 2, burst: 2}"), 3, false, "global", []string{"node-3"}},
		"a large rate limit":         {zerionWith("zerion, plan: ''", "global: {rate: 1000, burst: 2000}"), 3, false, "", nil},
		"a period":                   {zerionWindow("{limit: 2, per: minute}"), 2, false, "zerion/default/units", []string{"node-1", "node-2"}},
	} {
		e2e.RunVirtual(t, name, func(t *testing.T) {
			b := start(t, row.nodes, row.yaml)
			for i := 0; row.busyLast && i < 60; i++ {
				b.uncached(row.nodes - 1)
			}
			time.Sleep(settleTime) // virtual
			doc := b.Status(b.ControlURL())
			if len(doc.Problems) > 0 {
				t.Errorf("problems: %+v", doc.Problems)
			}
			wantSlotAdvice(t, doc.Advice, row.subject, row.withoutSlot)

			b.MustStopController()
			time.Sleep(settleTime) // virtual
			for i := range b.Nodes {
				answer := b.uncached(i)
				lacksSlot := slices.Contains(row.withoutSlot, fmt.Sprint("node-", i+1))
				if lacksSlot {
					wantShareRefusal(t, answer, "this node has no share of ", "")
				} else if answer.Status != http.StatusOK {
					t.Errorf("node-%d: %d %s", i+1, answer.Status, answer.Body)
				}
			}
		})
	}
}

func wantSlotAdvice(t *testing.T, all []status.Problem, subject string, nodes []string) {
	t.Helper()
	var got, want []string
	for _, a := range all {
		if a.Kind != "too_few_slots" { // The test's cluster also has unbound keys.
			continue
		}
		got = append(got, fmt.Sprint(a.Kind, a.Subjects, a.Nodes))
		if !strings.HasPrefix(a.Detail, fmt.Sprintf("(%d of ", len(a.Nodes))) || a.Level != status.LevelInfo || a.Remedy == "" {
			t.Errorf("incomplete advice: %+v", a)
		}
	}
	if nodes != nil {
		want = []string{fmt.Sprint("too_few_slots", []string{subject}, nodes)}
	}
	if !slices.Equal(got, want) {
		t.Errorf("advice %v, want %v", got, want)
	}
}

// A node's slot takes a moment to move to its successor. That is no reason for advice.
func TestSlotAdviceFollowsTheNumberOfNodes(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := start(t, 3, zerionWith("zerion-developer", ""))
		stays := func(nodes ...string) {
			t.Helper()
			for range 30 {
				wantSlotAdvice(t, b.Status(b.ControlURL()).Advice, "zerion/default/second", nodes)
				time.Sleep(50 * time.Millisecond) // virtual
			}
		}
		stays()
		rig.Must(t, b.AddNode())
		b.Converged(4)
		stays("node-4")
		rig.Must(t, b.Nodes[0].Stop(context.Background()))
		stays()
	})
}
