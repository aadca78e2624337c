package status

import (
	"slices"
	"strings"
	"testing"
)

func subjectsOfKind(doc *Document, kind string) string {
	all := doc.FindProblems()
	if i := slices.IndexFunc(all, func(p Problem) bool { return p.Kind == kind }); i >= 0 {
		return strings.Join(all[i].Subjects, " ")
	}
	return ""
}

func TestControllerToStop(t *testing.T) {
	for name, row := range map[string]struct {
		delays      []int64 // of a, the leader, and of b, c and so on
		writes      int64
		store, want string
	}{
		"a follower":            {[]int64{0, 0, 900}, 500, StoreBehind, "c"},
		"the leader":            {[]int64{0, 900, 900}, 500, StoreAgrees, "a"},
		"none":                  {[]int64{0, 0, 0}, 500, StoreAgrees, ""},
		"nothing waits for it":  {[]int64{0, 0, 900}, 0, StoreAgrees, ""},
		"either of two":         {[]int64{0, 900}, 500, StoreAgrees, ""},
		"two of five":           {[]int64{0, 0, 0, 900, 900}, 500, StoreAgrees, ""},
		"the majority needs it": {[]int64{0, 0, 900}, 500, StoreAway, ""},
	} {
		doc := Document{WriteDelayMS: row.writes, Stores: []Store{{State: row.store}}}
		for i, ms := range row.delays {
			doc.Controllers = append(doc.Controllers, Controller{Address: "abcde"[i : i+1], Leads: i == 0, DelayMS: ms})
		}
		if got := subjectsOfKind(&doc, "one_controller_slow"); got != row.want {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}

func TestMissingShareIsNoReachedLimit(t *testing.T) {
	for causes, want := range map[string]string{"no_share": "", "no_share global": "global", "no_share per_provider": "api", "": "global api"} {
		p := Provider{Limit: &Limit{RejectedPerSecond: 5}}
		for cause := range strings.FieldsSeq(causes) {
			p.Outcomes.Causes = append(p.Outcomes.Causes, Cause{Cause: cause})
		}
		doc := Document{Providers: map[string]Provider{"api": p}}
		doc.Limits.Global = p.Limit
		if got := subjectsOfKind(&doc, "rate_limit"); got != want {
			t.Errorf("%s: got %q, want %q", causes, got, want)
		}
	}
}

func TestSlowControllerIsNamedWithoutSlowWrites(t *testing.T) {
	leader, slow := Controller{Address: "a", Leads: true}, Controller{Address: "b", DelayMS: 1000}
	for name, row := range map[string]struct {
		doc  Document
		want string
	}{
		"a stalling leader":  {Document{Controllers: []Controller{leader, slow, slow}, Nodes: []Node{{Mode: Holding}}}, "a"},
		"a former node":      {Document{Controllers: []Controller{leader, slow, slow}, Nodes: []Node{{Mode: Holding, State: Gone}}}, ""},
		"after the handover": {Document{Controllers: []Controller{leader, {}, {Address: "c", DelayMS: 1000, SteppedDown: true}}}, "c"},
		"recovered":          {Document{Controllers: []Controller{leader, slow, {SteppedDown: true}}}, ""},
	} {
		if got := subjectsOfKind(&row.doc, "one_controller_slow"); got != row.want {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}
