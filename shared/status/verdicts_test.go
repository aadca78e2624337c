package status

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

func TestRejectionsBelongToASecret(t *testing.T) {
	now := time.Date(2026, 3, 9, 10, 0, 0, 0, time.UTC)
	at := now.Add(-time.Minute).UnixMicro()
	doc, _, err := config.Parse([]byte(`providers: {api: {upstream: "http://127.0.0.1:1"}}`))
	if err != nil {
		t.Fatal(err)
	}
	member := func(id, state string, k wire.KeyHistory) Member {
		p := wire.ProviderStats{Name: "api", Credential: true, History: wire.History{Keys: []wire.KeyHistory{k}}}
		return Member{Node{ID: id, State: state, Left: state == Gone}, &wire.Stats{Providers: []wire.ProviderStats{p}}}
	}
	for name, row := range map[string]struct {
		state string // of the node with the rejections
		other wire.KeyHistory
		want  string
	}{
		"another secret succeeds":      {Live, wire.KeyHistory{Fingerprint: "b", AcceptedAt: at}, "key_rejected_on_nodes(n3)"},
		"the same secret succeeds":     {Live, wire.KeyHistory{Fingerprint: "a", AcceptedAt: at}, ""},
		"the secret outlives its node": {Gone, wire.KeyHistory{Fingerprint: "a"}, "key_rejected"},
		"the secret has left too":      {Gone, wire.KeyHistory{Fingerprint: "b"}, ""},
	} {
		rejected := wire.KeyHistory{Fingerprint: "a", RejectedAt: []int64{at - 3, at - 2, at - 1}}
		c := Cluster{Now: now, Document: doc, Members: []Member{member("n2", Live, row.other), member("n3", row.state, rejected)}}
		c.Successes.Add(now, c.Members[0].Stats)
		got := Summarize(c)
		var problems []string
		for _, p := range got.FindProblems() {
			problems = append(problems, p.Kind+p.Detail)
		}
		p, alerts, want := got.Providers["api"], c.Successes.RepeatedlyRejected(now, c.Members), row.want != ""
		if strings.Join(problems, " ") != row.want || (p.KeyState() == KeyRejected) != want || (len(alerts) == 1) != want {
			t.Errorf("%s: problems %v, key %s, alerts %v", name, problems, p.KeyState(), alerts)
		}
	}
}

func TestAcceptedKeyNeedsThreeRejectionsAfterARestart(t *testing.T) {
	now := time.Date(2026, 3, 9, 10, 0, 0, 0, time.UTC)
	at := now.UnixMicro()
	report := func(k wire.KeyHistory) *wire.Stats {
		return &wire.Stats{Providers: []wire.ProviderStats{{Name: "api", History: wire.History{Keys: []wire.KeyHistory{k}}}}}
	}
	var known Successes
	known.Add(now, report(wire.KeyHistory{AcceptedAt: at - 9}))
	for n, want := range []string{VerdictUntried, VerdictAccepted, VerdictAccepted, VerdictRejected} {
		members := []Member{{Stats: report(wire.KeyHistory{RejectedAt: []int64{at - 3, at - 2, at - 1}[:n]})}}
		got := known.keyEvidence(members)["api/"].verdict().State
		alerts := known.RepeatedlyRejected(now, members)
		if got != want || (alerts != nil) != (want == VerdictRejected) {
			t.Errorf("%d rejections: %s, alerts %v", n, got, alerts)
		}
	}
	healthy := []Member{{Stats: report(wire.KeyHistory{AcceptedAt: at})}}
	allocations := testing.AllocsPerRun(10, func() { known.RepeatedlyRejected(now, healthy) })
	if allocations > 0 {
		t.Errorf("%v allocations without a rejection", allocations)
	}
}
