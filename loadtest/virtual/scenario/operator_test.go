package scenario

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/loadtest/internal/seeded"
	"apiproxy.internal/shared/config"
)

const adminToken = "scenario-token-0123456789"

// setup is the part of the configuration that an operator changes.
type setup struct {
	provider string
	account  string // Without a name, the provider has no accounts and no key.
	suffix   string // The names of a drawn plan's windows end with it.
	limits   []int  // They are in the order of the plan's windows.
}

// revision is a setup with the time at which it came into force.
type revision struct {
	setup
	since time.Time
}

func (s scenario) firstSetup() setup {
	first := setup{provider: "api"}
	if s.count(renameAccount) > 0 {
		first.account = "main"
	}
	for _, w := range s.plan.windows {
		first.limits = append(first.limits, w.limit)
	}
	return first
}

// soldPlan is the plan with the highest limits that the operator will configure.
func (s scenario) soldPlan() plan {
	sold := s.plan
	sold.windows = slices.Clone(sold.windows)
	for _, f := range s.faults {
		if f.kind == changeLimit {
			sold.windows[f.window].limit = max(sold.windows[f.window].limit, f.limit)
		}
	}
	return sold
}

func (r *run) setup() setup { return r.revisions[len(r.revisions)-1].setup }

// yaml has no cache, because each request must reach the provider.
func (r *run) yaml() string {
	text := "proxy: {cache_size: 0}\nrate_limit: {global: {rate: 1000, burst: 2000}}\n" + r.plan.yaml(r.provider.URL, r.setup())
	if r.lostAfter {
		text += "cluster: {lost_after: " + lostAfter.String() + "}\n"
	}
	return text
}

// readConfig is the configuration file of a standalone node.
func (r *run) readConfig() (*config.Document, []config.Problem, string, error) {
	doc, warnings, err := config.Parse([]byte(r.yaml()))
	return doc, warnings, "operator", err
}

func (r *run) edit(f fault) {
	next := r.setup()
	switch f.kind {
	case renameProvider:
		next.provider += "x"
	case renameAccount:
		next.account += "x"
	case renameWindows:
		next.suffix += "x"
	case changeLimit:
		next.limits = slices.Clone(next.limits)
		next.limits[f.window] = f.limit
		r.Note("the limit of %s becomes %d", r.plan.windows[f.window].name, f.limit)
	}
	r.revisions = append(r.revisions, revision{next, time.Now()})
	if r.nodes == 0 {
		rig.Must(r.t, r.cluster.Reload())
		return
	}
	// A controller that has just started may not accept changes yet.
	var response e2e.Answer
	e2e.Eventually(r.t, "the controller accepts the change", func() bool {
		response, _ = r.cluster.Client.Try(http.MethodPut, r.cluster.ControlURL()+"/api/v1/config", r.yaml(),
			"Content-Type", "application/yaml", "If-Match", "*", "Authorization", "Bearer "+adminToken)
		return response.Status == http.StatusOK
	}, func() string { return response.Body })
	r.revisions[len(r.revisions)-1].since = time.Now()
}

func (r *run) storeDir() string { return filepath.Join(r.cluster.Dir, "controller") }

func (r *run) backupDir() string { return filepath.Join(r.cluster.Dir, "backup") }

// backUp copies the data of the stopped controller, as docs/operations.md says.
func (r *run) backUp() {
	rig.Must(r.t, os.CopyFS(r.backupDir(), os.DirFS(r.storeDir())))
	r.backup = revision{r.setup(), time.Now()}
}

// restore also brings the backup's configuration into force.
func (r *run) restore() {
	rig.Must(r.t, os.RemoveAll(r.storeDir()))
	rig.Must(r.t, os.CopyFS(r.storeDir(), os.DirFS(r.backupDir())))
	r.restored = time.Now()
	r.revisions = append(r.revisions, revision{r.backup.setup, r.restored})
}

// dropLostRevisions goes back to the setup that the controller has recovered from the nodes, or read
// from its file. It never goes back beyond a revision that a node must have kept.
func (r *run) dropLostRevisions(loss fault) {
	newest := len(r.revisions) - 1
	kept := newest
	for kept > 0 && r.mayBeLost(r.revisions[kept], loss) && !r.isInForce(r.revisions[kept].setup) {
		kept--
	}
	if kept < newest {
		r.Note("the last %d changes were lost with the store", newest-kept)
		r.revisions = append(r.revisions, revision{r.revisions[kept].setup, r.started.Add(loss.end())})
	}
}

// isInForce reports whether the controller's windows have the names and limits of a setup.
func (r *run) isInForce(s setup) bool {
	response, err := r.cluster.Client.Try(http.MethodGet, r.cluster.ControlURL()+"/api/v1/config", "", "Authorization", "Bearer "+adminToken)
	rig.Must(r.t, err)
	got, _, err := config.Parse([]byte(response.Body))
	rig.Must(r.t, err)
	want, _, err := config.Parse([]byte(r.plan.yaml(r.provider.URL, s)))
	rig.Must(r.t, err)
	return slices.EqualFunc(got.Windows(), want.Windows(), func(a, b config.Window) bool { return a.Name == b.Name && a.Limit == b.Limit })
}

// drawOperator draws what happens to the configuration and the store. The faults follow each other,
// and may overlap those of links and nodes.
func drawOperator(d seeded.Dice, s scenario, length time.Duration) (all []fault) {
	kinds := []faultKind{renameProvider, renameAccount}
	if s.plan.preset == "" {
		kinds = append(kinds, renameWindows, changeLimit, changeLimit)
	}
	var faults []fault
	for range 1 + d.IntN(2) {
		f := fault{kind: seeded.Pick(d, kinds...), window: d.IntN(len(s.plan.windows))}
		f.limit = s.plan.windows[f.window].limit * seeded.Pick(d, 3, 8) / 4
		faults = append(faults, f)
	}
	if s.nodes > 0 {
		for _, kind := range seeded.Pick(d, nil, []faultKind{crashController}, []faultKind{loseStore}, []faultKind{backUp, restoreBackup}) {
			faults = append(faults, fault{kind: kind, length: d.UpTo(3 * time.Second)})
		}
	}
	d.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	backup := slices.IndexFunc(faults, func(f fault) bool { return f.kind == backUp })
	restore := slices.IndexFunc(faults, func(f fault) bool { return f.kind == restoreBackup })
	if restore < backup {
		faults[backup], faults[restore] = faults[restore], faults[backup]
	}
	var at time.Duration
	for _, f := range faults {
		f.at = at + d.UpTo(seeded.Pick(d, time.Second, length/time.Duration(len(faults))))
		at = f.end()
		all = append(all, f)
	}
	return all
}
