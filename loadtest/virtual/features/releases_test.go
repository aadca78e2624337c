package features

import (
	"archive/zip"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// The data that TestRecord of ../../compat has kept of each release opens whole. The clock starts
// at the time of the recording, so its month never ends.
func TestDataOfReleases(t *testing.T) {
	for i, commit := range rig.Releases {
		hasPlans, hasCallers := i >= 1, i >= 2
		t.Run(commit, func(t *testing.T) {
			dir, recordedAt := unpackRecording(t, commit)
			expectValidDocuments(t, filepath.Join(dir, "documents"))
			e2e.VirtualAt(t, recordedAt, func(t *testing.T) {
				b := clustertest.NewBench(openRecording(t, filepath.Join(dir, "cluster"), e2e.Controlled))
				expectRevisionsAndBreaker(t, b)
				if hasPlans {
					expectAccounts(t, b)
					expectSpentNode(t, openRecording(t, filepath.Join(dir, "standalone")))
				}
				if hasCallers {
					expectCallers(t, b)
				}
			})
		})
	}
}

func unpackRecording(t *testing.T, commit string) (dir string, recordedAt time.Time) {
	archive, err := zip.OpenReader("../../compat/testdata/" + commit + ".zip")
	if err != nil {
		t.Fatalf("%v; record it with: make compat TESTFLAGS='-run Record -update'", err)
	}
	defer archive.Close()
	dir = t.TempDir()
	rig.Must(t, os.CopyFS(dir, archive))
	recordedAt, err = time.Parse(time.RFC3339Nano, archive.Comment)
	rig.Must(t, err)
	return dir, recordedAt
}

func openRecording(t *testing.T, dir string, changes ...func(*cluster.Options)) *e2e.Cluster {
	secrets := map[string]string{
		"KEY": "key-in-use", "LEAKED": "key-leaked", "PAUSED": "key-paused",
		"JOB": "token-of-the-caller-with-a-budget", "BARRED": "token-of-the-disabled-caller",
	}
	return e2e.Start(t, 1, "{}", append(changes, func(o *cluster.Options) {
		o.Dir, o.ConfigFile, o.Token = dir, filepath.Join(dir, "config.yaml"), clustertest.Token
		o.Lookup = func(name string) (string, bool) { return secrets[name], secrets[name] != "" }
	})...)
}

func expectValidDocuments(t *testing.T, dir string) {
	files, _ := filepath.Glob(filepath.Join(dir, "*.yaml"))
	if len(files) == 0 {
		t.Error("the recording has no documents")
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		rig.Must(t, err)
		_, _, asInput := config.Parse(text)
		_, _, asStored := config.ParsePublished(text)
		if asInput != nil || asStored != nil {
			t.Errorf("%s: as input: %v; as stored: %v", filepath.Base(file), asInput, asStored)
		}
	}
}

func expectRevisionsAndBreaker(t *testing.T, b *clustertest.Bench) {
	for path, rate := range map[string]int{"/config/revisions/1": 1000, "/config/revisions/2": 900, "/config": 900} {
		if text := b.API("GET", "/api/v1"+path, "").Body; !strings.Contains(text, fmt.Sprintf(`"paid":{"rate":%d,`, rate)) {
			t.Errorf("%s lacks the rate %d: %s", path, rate, text)
		}
	}
	if r := b.Get(b.URL(0) + "/held/"); r.Status != http.StatusServiceUnavailable {
		t.Errorf("the held breaker is lost: %d %s", r.Status, r.Body)
	}
}

func expectAccounts(t *testing.T, b *clustertest.Bench) {
	var got struct{ Accounts []status.Account }
	clustertest.Decode(t, b.API("GET", "/api/v1/accounts", "").Body, &got)
	paused, main := got.Accounts[0], got.Accounts[1]
	if paused.State != "paused" || main.Keys[0].State != "disabled" {
		t.Errorf("commands are lost: %+v", got)
	}
	// A leader of 8555a26 counts up to 4,000 units as used when it stops.
	if used := main.Windows[0].Used; used < 100_001 || used > 104_001 {
		t.Errorf("%v units are used, want 100,001", used)
	}
}

func expectCallers(t *testing.T, b *clustertest.Bench) {
	if r := b.Get(b.URL(0) + "/paid/?proxy_token=token-of-the-disabled-caller"); !strings.Contains(r.Body, "an operator") {
		t.Errorf("the caller is not disabled: %d %s", r.Status, r.Body)
	}
	var got struct{ Budgets []status.Budget }
	clustertest.Decode(t, b.API("GET", "/api/v1/budgets", "").Body, &got)
	if len(got.Budgets) != 1 || got.Budgets[0].Windows[0].Used != 1234 {
		t.Errorf("want one budget with 1,234 used: %+v", got)
	}
}

func expectSpentNode(t *testing.T, c *e2e.Cluster) {
	providers := c.Nodes[0].Status().Providers
	if state := providers["closed"].Accounts[0].State; state != "spent" {
		t.Errorf("the closure is lost: the account is %s", state)
	}
	if used := providers["used"].Accounts[0].Windows[0].Used; int(used) != 7 { // A stop of 8555a26 loses a part of a unit.
		t.Errorf("%v units are used, want 7", used)
	}
}
