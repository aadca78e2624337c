// Package scorecard shows which figures a change makes better or worse. Real nodes run in virtual
// time, and their figures are compared with the tables in testdata. Run it with make scorecard.
//
// The table "outages" (outage*_test.go) has kinds of traffic under kinds of failure, beside direct
// calls. The table "fleet" (fleet*_test.go) has the same traffic on 1, 3 and 10 nodes.
// The table "spares" (spare*_test.go) has the same traffic without a spare and with imperfect ones.
// judge_test.go decides which differences fail, and scorecard_test.go has the flags.
//
// Without the build tag scorecard, only the judge and the file format are tested.
package scorecard

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
)

func TestJudge(t *testing.T) {
	columns := []column{{"lost", 1.1, 2}, {"waited", 1, 0}, {name: "requests"}}
	c := card{columns: columns, groupColumns: columns, rows: []row{{"a", "g", false}, {"b", "g", true}}}
	recorded := table{"a": {"lost": 100}, "b": {"lost": 100}}
	for name, test := range map[string]struct {
		measured table
		want     []difference
	}{
		"immaterial":      {table{"a": {"lost": 112, "requests": 9}}, nil},
		"worse":           {table{"a": {"lost": 113}}, []difference{{"worse  a: lost 100 -> 113", true}}},
		"better":          {table{"a": {"lost": 50}}, []difference{{"better a: lost 100 -> 50", false}}},
		"a trade":         {table{"a": {"waited": 1}}, []difference{{"mixed  a: lost 100 -> 0, waited 0 -> 1", true}}},
		"part of a group": {table{"b": {"lost": 300}}, []difference{{"worse  b: lost 100 -> 300 (varies)", false}}},
		"a whole group": {table{"a": {"lost": 100}, "b": {"lost": 130}}, []difference{
			{"worse  b: lost 100 -> 130 (varies)", false}, {"worse  sum of g: lost 200 -> 230", true},
		}},
	} {
		if got := c.judge(recorded, test.measured); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestTableFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "table.tsv")
	want := table{"a": {"lost": 1}, "b": {"lost": 0}}
	rig.Must(t, want.write(path, []column{{name: "lost"}}))
	if got, err := readTable(path); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	for _, damaged := range []string{"row\tlost\n=======\n", "row\tlost\na\tmany\n"} {
		rig.Must(t, os.WriteFile(path, []byte(damaged), 0o600))
		if _, err := readTable(path); err == nil {
			t.Errorf("%q was accepted", damaged)
		}
	}
}
