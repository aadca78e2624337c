package features

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/status"
)

func TestStatusNamesTheCommandThatHelpsANewKey(t *testing.T) {
	for preset, row := range map[string]struct {
		refusal, command string
		headers          []string
	}{
		"coingecko-demo": {`{"status":{"error_code":10006}}`, "resume api/default", nil},
		"zerion-demo":    {"{}", "used api/default day UNITS", []string{"RateLimit-Org-Day-Limit: 300", "RateLimit-Org-Day-Remaining: 0", "RateLimit-Org-Day-Reset: 30000"}},
	} {
		e2e.RunVirtual(t, preset, func(t *testing.T) {
			v := startVendorNodes(t, 1, preset, func(w http.ResponseWriter, r *http.Request, _ string) {
				if strings.HasSuffix(r.URL.Path, "/old") {
					reply(w, http.StatusTooManyRequests, row.refusal, row.headers...)
				}
			}, e2e.Controlled)
			for range 9 {
				time.Sleep(10 * time.Second) // virtual
				v.send("/old", "")
			}
			doc := v.Controller.Status()
			if !slices.ContainsFunc(doc.Problems, func(p status.Problem) bool { return p.Command == "apiproxy accounts "+row.command }) {
				t.Errorf("the problems are %+v", doc.Problems)
			}
			account := v.ControlURL() + "/api/v1/accounts/api/default"
			if strings.HasPrefix(row.command, "resume") {
				v.Client.Send(http.MethodPost, account+"/resume", "")
			} else {
				v.Client.Send(http.MethodPut, account+"/windows/day/used", `{"used":0}`)
			}
			time.Sleep(2 * time.Second) // virtual
			if got := v.send("/new", ""); got.Status != http.StatusOK {
				t.Errorf("after the command: %d %s", got.Status, got.Body)
			}
		})
	}
}
