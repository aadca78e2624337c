package main

import (
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/deploy/oneprocess"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit"
)

const (
	copyFile      = "data/controller/config.json"
	periodsBucket = "data/controller/nats/jetstream/$G/streams/KV_periods"
	jobWithBudget = "\nproxy: {unknown_callers: allow}\ncallers: {job: {addresses: [127.0.0.1], budgets: {weather: {month: {limit: 100, per: month}}}}}"
)

// truncate empties all files at or below the paths.
func truncate(t *testing.T, paths ...string) {
	t.Helper()
	for _, root := range paths {
		testkit.Must(t, filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return err
			}
			return os.Truncate(path, 0)
		}))
	}
}

func kinds(doc status.Document) (all []string) {
	for _, p := range doc.Problems {
		all = append(all, p.Kind)
	}
	return all
}

func countsDamage(t *testing.T, g oneprocess.Group) bool {
	t.Helper()
	response, err := http.Get("http://" + g.Controller.Addr().String() + "/metrics")
	testkit.Must(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	testkit.Must(t, err)
	return !strings.Contains(string(text), `api_proxy_control_events_total{event="store_damaged"} 0`)
}

func TestLostTotalsAreReported(t *testing.T) {
	for name, row := range map[string]struct {
		damage func(*testing.T)
		isLost bool
	}{
		"all files":                   {func(t *testing.T) { truncate(t, "data") }, true},
		"the controller's files":      {func(t *testing.T) { truncate(t, "data/controller") }, true},
		"the bucket and the copy":     {func(t *testing.T) { truncate(t, periodsBucket, copyFile) }, true},
		"the bucket's blocks":         {func(t *testing.T) { truncate(t, periodsBucket+"/msgs", copyFile) }, true},
		"the store, without its copy": {func(t *testing.T) { truncate(t, "data/controller/nats"); testkit.Must(t, os.Remove(copyFile)) }, true},
		"found by a failed start": {func(t *testing.T) {
			truncate(t, "data")
			testkit.Must(t, os.Rename(copyFile, copyFile+".damaged-20270101T000000.000000000Z"))
		}, true},
		"only the bucket":      {func(t *testing.T) { truncate(t, periodsBucket) }, false},
		"only the copy":        {func(t *testing.T) { truncate(t, copyFile) }, false},
		"the copy is a folder": {func(t *testing.T) { testkit.Must(t, os.Remove(copyFile)); testkit.Must(t, os.Mkdir(copyFile, 0o700)) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			newFolder(t)
			in := install(t, "data", false)
			row.damage(t)
			for _, isFirst := range []bool{true, false} {
				doc, err := in.run(0, func(g oneprocess.Group) {
					if row.isLost && countsDamage(t, g) != isFirst {
						t.Errorf("store_damaged is wrong; first start: %v", isFirst)
					}
				})
				testkit.Must(t, err)
				if slices.Contains(kinds(doc), "totals_restored") != row.isLost || (!row.isLost && monthOf(doc).Used != in.used) {
					t.Errorf("problems %v, %+v; first start: %v", kinds(doc), monthOf(doc), isFirst)
				}
			}
		})
	}
}

func TestDamageWithoutTotalsIsNoLoss(t *testing.T) {
	newFolder(t)
	withQuota, err := os.ReadFile("apiproxy.yaml")
	testkit.Must(t, err)
	write(t, "apiproxy.yaml", strings.Replace(string(withQuota), "plan: small", "", 1))
	in := install(t, "data", false)
	truncate(t, copyFile)
	for _, addsQuota := range []bool{false, true} {
		if addsQuota {
			write(t, "apiproxy.yaml", string(withQuota))
		}
		doc, err := in.run(1, func(g oneprocess.Group) {
			if countsDamage(t, g) {
				t.Error("store_damaged is counted")
			}
		})
		if err != nil || !doc.RestoredAt.IsZero() {
			t.Errorf("%v, problems %v", err, kinds(doc))
		}
	}
}

func TestStandaloneNodeNamesItsLostTotal(t *testing.T) {
	newFolder(t)
	text, err := os.ReadFile("apiproxy.yaml")
	testkit.Must(t, err)
	write(t, "apiproxy.yaml", string(text)+jobWithBudget)
	in := install(t, "data", true)
	truncate(t, "data/periods.json", "data/periods.json.new")
	doc, err := in.run(0, nil)
	testkit.Must(t, err)
	if !slices.Equal(kinds(doc), []string{"total_unknown"}) || !slices.Equal(doc.Problems[0].Subjects, []string{"weather/default", "job/weather"}) ||
		!strings.Contains(doc.Problems[0].Remedy, "delete periods.json.damaged") {
		t.Errorf("%+v", doc.Problems)
	}
}

func TestStartSaysWhetherTheDataIsNew(t *testing.T) {
	newFolder(t)
	install(t, "backup/data", false)
	install(t, "standalone/node-1", true)
	testkit.Must(t, os.MkdirAll("failed/controller", 0o700))
	write(t, "failed/controller/origin.json", "{}")
	for dir, isNew := range map[string]bool{
		"missing": true, "failed": true, "backup": true, "backup/data/controller": true, "backup/data": false, "standalone": false,
	} {
		if oneprocess.HasData(dir) == isNew {
			t.Errorf("%s: want new %v", dir, isNew)
		}
	}
	_, err := install(t, "data", false).run(0, func(g oneprocess.Group) {
		var said strings.Builder
		p := &proxy{stdout: &said, stderr: io.Discard, dataDir: "data", isNew: true}
		p.welcome(g)
		if !strings.Contains(said.String(), "data (new: totals begin at 0)") {
			t.Error(said.String())
		}
	})
	testkit.Must(t, err)
}

func TestLostBudgetIsReportedWithoutAPlan(t *testing.T) {
	newFolder(t)
	text, err := os.ReadFile("apiproxy.yaml")
	testkit.Must(t, err)
	write(t, "apiproxy.yaml", strings.Replace(string(text), "plan: small", "", 1)+jobWithBudget)
	in := install(t, "data", false)
	truncate(t, "data")
	doc, err := in.run(0, nil)
	testkit.Must(t, err)
	if !slices.ContainsFunc(doc.Problems, func(p status.Problem) bool { return p.Command == "apiproxy budgets used job/weather month UNITS" }) {
		t.Errorf("%+v", doc.Problems)
	}
}
