package cluster

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

const (
	escapeAdmin = "admin-token-of-the-escape-test"
	escapeJob   = "  job: {addresses: [192.0.2.0/24], budgets: {api: {day: {limit: 5, per: day}}}}\n"
)

// undecided is a cluster whose file and stored revision restrict a caller, and do not say what becomes
// of requests without a token. Earlier releases have stored such revisions.
type undecided struct {
	*e2e.Cluster
	t          *testing.T
	head, file string
}

func startUndecided(t *testing.T) *undecided {
	provider := e2e.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	u := &undecided{t: t, file: filepath.Join(t.TempDir(), "config.yaml")}
	u.head = fmt.Sprintf("providers: {api: {upstream: %q, auth: {type: none}}}\ncallers:\n", provider.URL)
	u.write(escapeJob + "  anonymous: {}\n")
	u.Cluster = e2e.Start(t, 1, "{}", e2e.Controlled, func(o *cluster.Options) {
		o.Token = escapeAdmin
		o.Control = func(co *controller.Options) { co.Source = controller.FileSource(u.file) }
	})
	u.write(escapeJob)
	rig.Must(t, u.Controller.Reload())
	u.Converged(1)
	return u
}

func (u *undecided) write(callers string) {
	rig.Must(u.t, os.WriteFile(u.file, []byte(u.head+callers), 0o600))
}

// call returns the body of a response with that status.
func (u *undecided) call(want int, method, path, body string) string {
	u.t.Helper()
	got, err := u.Client.Try(method, u.ControlURL()+"/api/v1"+path, body,
		"Authorization", "Bearer "+escapeAdmin, "Content-Type", "application/json", "If-Match", "*")
	if err != nil || got.Status != want {
		u.t.Fatalf("%s %s: %d %s, %v", method, path, got.Status, got.Body, err)
	}
	return got.Body
}

// expect checks what a request without a token gets, and whether the status lists the problem.
func (u *undecided) expect(want int, isListed bool) {
	u.t.Helper()
	u.Converged(1)
	got := u.Client.Get(u.URL(0) + "/api/")
	problems := u.Controller.Status().Problems
	listed := slices.ContainsFunc(problems, func(p status.Problem) bool { return p.Kind == "caller_can_escape" })
	if got.Status != want || listed != isListed {
		u.t.Fatalf("status %d, want %d; problems: %+v", got.Status, want, problems)
	}
}

func TestStoredRestrictionKeepsItsMeaning(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		u := startUndecided(t)
		u.expect(http.StatusOK, true)
		rig.Must(t, u.StopController(context.Background()))
		rig.Must(t, u.StartController())
		rig.Must(t, u.Controller.Reload())
		u.expect(http.StatusOK, true)
		stored := u.Controller.Status().Config.Revision

		u.call(http.StatusOK, "PATCH", "/config", `{"callers":{"job":{"budgets":{"api":{"day":{"limit":2}}}}}}`)
		u.call(http.StatusBadRequest, "PATCH", "/config", `{"callers":{"job":{"providers":[]}}}`)
		warning := config.ServedAsAnonymous("job").Message
		for _, request := range [][2]string{{"POST", "/callers/job/disable"}, {"DELETE", "/callers/job"}} {
			if body := u.call(http.StatusOK, request[0], request[1], ""); !strings.Contains(body, warning) {
				t.Errorf("%s does not warn: %s", request, body)
			}
		}
		u.expect(http.StatusOK, false)
		u.call(http.StatusOK, "POST", fmt.Sprintf("/config/revisions/%d/restore", stored), "")
		u.expect(http.StatusOK, true)

		u.call(http.StatusOK, "PATCH", "/config", `{"proxy":{"unknown_callers":"refuse"}}`)
		u.expect(http.StatusUnauthorized, false)
		if body := u.call(http.StatusOK, "DELETE", "/callers/job", ""); strings.Contains(body, warning) {
			t.Errorf("a needless warning: %s", body)
		}
	})
}

func TestEditedFileIsJudgedWithTheActiveConfiguration(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		u := startUndecided(t)
		u.write(escapeJob + "  other: {addresses: [198.51.100.0/24], providers: []}\n")
		if err := u.Controller.Reload(); err == nil || !strings.Contains(err.Error(), "callers.other.providers") {
			t.Fatalf("the edit is not refused: %v", err)
		}
		u.call(http.StatusOK, "PATCH", "/config", `{"proxy":{"unknown_callers":"allow"}}`)
		rig.Must(t, u.Controller.Reload())
		u.expect(http.StatusOK, false)
	})
}

func TestEmptyStoreRefusesARestrictionUnlessNodesRunIt(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		u := startUndecided(t)
		u.call(http.StatusOK, "PATCH", "/config", `{"proxy":{"unknown_callers":"refuse"}}`)
		u.expect(http.StatusUnauthorized, false)
		loseStore := func() {
			rig.Must(t, u.StopController(context.Background()))
			rig.Must(t, os.RemoveAll(filepath.Join(u.Dir, "controller")))
		}
		loseStore()
		rig.Must(t, u.StartController())
		u.expect(http.StatusUnauthorized, false)

		rig.Must(t, u.Nodes[0].Stop(context.Background()))
		loseStore()
		if err := u.StartController(); err == nil || !strings.Contains(err.Error(), "proxy.unknown_callers") {
			t.Errorf("a first start: %v", err)
		}
	})
}
