package notify

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// The status has no list of its kinds, so each word in quotes in its source is tried.
func TestEachProblemHasADecision(t *testing.T) {
	files, _ := filepath.Glob("../../../shared/status/*.go")
	kinds := map[string]bool{}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, word := range regexp.MustCompile(`"(\w+)"`).FindAllStringSubmatch(string(source), -1) {
			if level := status.NewAdvice(word[1]).Level; level == status.LevelBad || level == status.LevelWarn {
				kinds[word[1]] = true
			}
		}
	}
	for table, c := range map[string]struct {
		rules map[string]rule
		names []string
	}{"kindRules": {kindRules, slices.Collect(maps.Keys(kinds))}, "causeRules": {causeRules, status.Causes()}} {
		for _, name := range c.names {
			if _, decided := c.rules[name]; !decided {
				t.Errorf("decide whether %s is posted: add it to %s in kinds.go", name, table)
			}
		}
		for name := range c.rules {
			if !slices.Contains(c.names, name) {
				t.Errorf("%s has %s, which the status does not know", table, name)
			}
		}
	}
}

// phase is what a leader sees for some seconds.
type phase struct {
	seconds   int
	problems  []status.Problem
	alerts    []Alert
	nodes     []status.Node // nil is one node that reports
	newLeader bool
}

// posted plays the phases, and returns the messages with their seconds.
func posted(t *testing.T, events []string, phases ...phase) string {
	t.Helper()
	hooks := []config.Webhook{{URL: &config.SecretRef{Env: "HOOK"}, Events: events}}
	o, second := NewOutbox(wire.Outbox{}), 0
	var got []string
	for _, p := range phases {
		if p.newLeader {
			o = takeOver(t, o)
			o.Resume(begin.Add(time.Duration(second) * time.Second))
		}
		if p.nodes == nil {
			p.nodes = []status.Node{{Mode: "coordinated"}}
		}
		for range p.seconds {
			now := begin.Add(time.Duration(second) * time.Second)
			o.Observe(now, hooks, p.alerts)
			o.ObserveProblems(now, hooks, p.alerts, &status.Document{Problems: p.problems, Nodes: p.nodes})
			for n, ok := o.Next(now, Name(hooks[0])); ok; n, ok = o.Next(now, Name(hooks[0])) {
				if n.Resolved {
					n.Event = "end"
				}
				got = append(got, strings.Join(strings.Fields(fmt.Sprintln(second, n.Event, n.Kind, n.Cause, n.Subject)), " "))
				o.Done(now, Name(hooks[0]), n.ID, true)
			}
			second++
		}
	}
	return strings.Join(got, ", ")
}

func problem(kind string, subjects ...string) []status.Problem {
	return []status.Problem{status.NewAdvice(kind, subjects...)}
}

func unserved(cause string) []status.Problem {
	return []status.Problem{{Kind: notServed, Effects: []status.Attention{{Provider: "api", Cause: cause}}}}
}

func TestWhenProblemsArePosted(t *testing.T) {
	stalled, open, spent := problem("head_stalled", "api"), problem("breaker_open", "api"), problem("quota_spent", "api/main")
	breakerAlert := []Alert{{Event: config.EventBreakerOpen, Provider: "api", Condition: "breaker/api"}}
	spentAlert := []Alert{{Event: config.EventSpent, Provider: "api", Account: "main", Condition: "month", Until: reset}}
	keyAlert, rejected := []Alert{rejectedKeyAlert("api/")}, problem("key_rejected", "api")
	unheard := []status.Node{{State: status.Gone, LastSeenMS: 1 << 40}}
	oneUnheard := append([]status.Node{{Mode: "coordinated"}}, unheard...)
	calm := phase{seconds: 400}
	for name, c := range map[string]struct {
		events []string
		phases []phase
		want   string
	}{
		"too short": {nil, []phase{{seconds: 30, problems: stalled}, {seconds: 1}, {seconds: 30, problems: stalled}, calm}, ""},
		"end and return": {
			nil, []phase{{seconds: 100, problems: stalled}, calm, {seconds: 31, problems: stalled}},
			"30 problem head_stalled api, 400 end head_stalled api, 530 problem head_stalled api",
		},
		"flapping": {
			nil, []phase{{seconds: 100, problems: stalled}, {seconds: 299}, {seconds: 1, problems: stalled}, calm},
			"30 problem head_stalled api, 700 end head_stalled api",
		},
		"each subject": {
			nil, []phase{{seconds: 100, problems: problem("node_gone", "a", "b")}, {seconds: 400, problems: problem("node_gone", "b")}},
			"30 problem node_gone a, 30 problem node_gone b, 400 end node_gone a",
		},
		"no subject": {nil, []phase{{seconds: 31, problems: problem("no_nodes")}}, "30 problem no_nodes"},
		"effects only": {
			nil, []phase{{seconds: 100, problems: unserved("timeout")}, calm}, "30 problem not_served timeout api, 400 end not_served timeout api",
		},
		"muted": {nil, []phase{{seconds: 100, problems: slices.Concat(unserved("provider_4xx"), problem("node_draining", "a"), problem("plan_outdated", "p"))}, calm}, ""},
		"held open": {
			nil, []phase{{seconds: 100, problems: problem("breaker_held_open", "api"), alerts: breakerAlert}, {seconds: 900, problems: unserved("circuit_breaker")}, calm},
			"0 breaker_open",
		},
		"announced and short": {
			nil, []phase{{seconds: 5, problems: open, alerts: breakerAlert}, calm, {seconds: 100, problems: open, alerts: breakerAlert}},
			"0 breaker_open, 305 end breaker_open api, 405 breaker_open",
		},
		"announced late":   {nil, []phase{{seconds: 100, problems: rejected}, {seconds: 100, problems: rejected, alerts: keyAlert}}, "100 key_rejected"},
		"only problems":    {[]string{"problem"}, []phase{{seconds: 100, problems: open, alerts: breakerAlert}, calm}, "30 problem breaker_open api, 400 end breaker_open api"},
		"an existing list": {[]string{"breaker_open"}, []phase{{seconds: 100, problems: slices.Concat(open, stalled), alerts: breakerAlert}, calm}, "0 breaker_open"},
		"return in a period": {
			nil, []phase{{seconds: 100, problems: spent, alerts: spentAlert}, calm, {seconds: 100, problems: spent, alerts: spentAlert, newLeader: true}},
			"0 spent, 400 end quota_spent api/main, 530 problem quota_spent api/main",
		},
		"symptoms": {
			nil, []phase{
				{seconds: 10, problems: problem("attempts_fail", "api")}, {seconds: 90, problems: open, alerts: breakerAlert},
				{seconds: 400, problems: problem("breaker_half_open", "api"), alerts: breakerAlert}, {seconds: 400, problems: unserved("provider_error")}, calm,
			},
			"10 breaker_open, 1200 end breaker_open api",
		},
		"a worse stage is no end": {
			nil, []phase{{seconds: 100, problems: problem("quota_low", "api/main")}, {seconds: 400, problems: spent}, {seconds: 400, problems: problem("quota_low", "api/main")}},
			"30 problem quota_low api/main, 130 problem quota_spent api/main, 800 end quota_spent api/main",
		},
		"a new leader": {
			nil, []phase{{seconds: 100, problems: stalled}, {seconds: 100, problems: stalled, newLeader: true}, {seconds: 200}, {seconds: 400, newLeader: true}},
			"30 problem head_stalled api, 700 end head_stalled api",
		},
		"no node is heard": {
			nil, []phase{{seconds: 100, problems: stalled}, {seconds: 4000, nodes: unheard, newLeader: true}, calm},
			"30 problem head_stalled api, 4400 end head_stalled api",
		},
		"one node is never heard": {
			nil, []phase{{seconds: 100, problems: stalled}, {seconds: 4000, nodes: oneUnheard, newLeader: true}},
			"30 problem head_stalled api, 4000 end head_stalled api",
		},
		"an alert that the nodes report later": {
			nil, []phase{{seconds: 100, problems: rejected, alerts: keyAlert}, {seconds: 200}, {seconds: 100, nodes: unheard, newLeader: true}, {seconds: 100, problems: rejected, alerts: keyAlert}},
			"0 key_rejected",
		},
	} {
		if got := posted(t, c.events, c.phases...); got != c.want {
			t.Errorf("%s: posted %q, want %q", name, got, c.want)
		}
	}
}

// pendingAfterDelay is an outbox that has seen the problems for long enough.
func pendingAfterDelay(hooks []config.Webhook, problems []status.Problem) *Outbox {
	o := NewOutbox(wire.Outbox{})
	for _, now := range []time.Time{begin, begin.Add(problemDelay)} {
		o.Observe(now, hooks, nil)
		o.ObserveProblems(now, hooks, nil, &status.Document{Problems: problems})
	}
	return o
}

func TestTextOfAProblem(t *testing.T) {
	hooks, problems := document(t).Notify[:1], slices.Concat(problem("node_gone", "a", "b"), problem("wrong_chain", "api"), problem("file_not_applied"))
	problems[1].Detail, problems[2].Detail = "(<!channel>)", "SECRET"
	pending := pendingAfterDelay(hooks, problems).Stored().Webhooks[Name(hooks[0])].Pending
	for i, want := range []string{
		"Node gone: a. " + problems[0].Remedy + " Command: apiproxy nodes forget a",
		"Node gone: b. " + problems[0].Remedy + " Command: apiproxy nodes forget b",
		problems[1].Text + ": api (&lt;!channel&gt;). " + problems[1].Remedy,
		problems[2].Text + ". " + problems[2].Remedy + " Command: apiproxy reload --dry-run",
	} {
		if pending[i].Text != want {
			t.Errorf("the text is %q, want %q", pending[i].Text, want)
		}
	}
}

func TestOpenProblemsAreBounded(t *testing.T) {
	hooks := document(t).Notify[:1]
	var problems []status.Problem
	for i := range MaxSeen/openWeight + 1 {
		p := status.NewAdvice("key_not_permitted", strconv.Itoa(i)+strings.Repeat("x", 1000))
		p.Detail = strings.Repeat("&", 1000)
		problems = append(problems, p)
	}
	o, now := pendingAfterDelay(hooks, problems), begin.Add(time.Minute)
	for range MaxSeen/openWeight/MaxPending + 1 {
		if size := len(wire.Encode(o.Stored())) * config.MaxWebhooks; size > wire.MaxMessage {
			t.Errorf("full queues have %d bytes", size)
		}
		drain(o, now, hooks[0])
		o.ObserveProblems(now, hooks, nil, &status.Document{Problems: problems})
	}
	if open := len(o.Stored().Webhooks[Name(hooks[0])].Open); open != MaxSeen/openWeight {
		t.Errorf("%d problems are open", open)
	}
}

func TestPostedOutageCoversOnlyItsOwnScope(t *testing.T) {
	route, upstream := wire.ProblemID{Kind: "route_failing", Subject: "api"}, wire.ProblemID{Kind: "breaker_open", Subject: "api"}
	for _, row := range []struct {
		posted, next wire.ProblemID
		want         bool
	}{
		{wire.ProblemID{Kind: notServed, Cause: "timeout", Subject: "api"}, upstream, true},
		{upstream, route, true},
		{route, upstream, false},
		{wire.ProblemID{Kind: "account_breaker_open", Subject: "api/main"}, upstream, false},
		{wire.ProblemID{Kind: "breaker_open", Subject: "other"}, upstream, false},
	} {
		if isPostedOutage(row.next, []wire.ProblemID{row.posted}) != row.want {
			t.Errorf("%+v", row)
		}
	}
}

// One node's requests hang, and later another node's fail.
func TestHangHidesNoFailingRoute(t *testing.T) {
	c := Cluster{Breakers: map[string]status.Breaker{"api": {State: wire.BreakerClosed}}, Unresponsive: map[string]time.Duration{"api": time.Minute}}
	hangAlert := new(Watch).Alerts(c)
	c.FailingRoutes = map[string][]wire.FailingRoute{"api": {{Name: "/prices", ForMS: 60_000}}}
	bothAlerts := new(Watch).Alerts(c)
	hang := problem(unresponsive, "api")
	both := slices.Concat(hang, problem("route_failing", "api"))
	got := posted(t, nil, phase{seconds: 60, problems: hang, alerts: hangAlert}, phase{seconds: 30, problems: both, alerts: hangAlert},
		phase{seconds: 10, problems: both, alerts: bothAlerts}, phase{seconds: 400})
	if want := "0 breaker_open, 90 breaker_open, 400 end upstream_unresponsive api, 400 end route_failing api"; got != want {
		t.Errorf("posted %q, want %q", got, want)
	}

	// A hang that is too short for a message gets no end either.
	got = posted(t, nil, phase{seconds: 10, problems: both, alerts: bothAlerts[1:]}, phase{seconds: 400})
	if want := "0 breaker_open, 310 end route_failing api"; got != want {
		t.Errorf("posted %q, want %q", got, want)
	}
}
