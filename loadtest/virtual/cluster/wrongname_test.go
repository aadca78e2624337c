package cluster

import (
	"net/http"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
)

func TestCorrectionSaysWhichNameIsWrong(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		b := start(t, 1, `
plans: {small: {windows: {month: {limit: 1000, per: month}}}}
providers: {ai: {upstream: "http://127.0.0.1:1", plan: small}}
callers: {anonymous: {budgets: {ai: {month: {limit: 100, per: month}}}}}`)
		for path, want := range map[string]string{
			"budgets/typo/ai/windows/month":        "there is no budget for the caller",
			"budgets/anonymous/typo/windows/month": "anonymous has no budget at a provider",
			"budgets/anonymous/ai/windows/typo":    "the budget anonymous/ai has no window",
			"accounts/typo/default/windows/month":  "there is no provider",
			"accounts/ai/typo/windows/month":       "ai has no account",
			"accounts/ai/default/windows/typo":     "the account ai/default has no window",
		} {
			got, err := b.Try("PUT", b.ControlURL()+"/api/v1/"+path+"/used", `{"used":1}`, "Authorization", "Bearer "+clustertest.Token)
			rig.Must(t, err)
			if got.Status != http.StatusNotFound || !strings.Contains(got.Body, want+` \"typo\"`) {
				t.Errorf("%s: got %d %s, want %q", path, got.Status, got.Body, want)
			}
		}
	})
}
