package document

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func parsed(t *testing.T, yaml string) *config.Document {
	t.Helper()
	doc, _, err := config.Parse([]byte(yaml))
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

func TestAuditMasksKeys(t *testing.T) {
	const key = "aB3dE5fG7hI9jK1lM3nO5"
	before := parsed(t, `providers: {p: {preset: alchemy}}`)
	after := parsed(t, `providers: {p: {preset: alchemy, upstream: "https://a1b2c3d4e5f6a7b8.example/v2/`+key+`", auth: {value_env: `+key+`}}}`)
	kept, omitted := ForAudit(Diff(before, after))
	got, _ := json.Marshal(kept)
	const want = `[{"path":"providers.p.auth.value_env","old":"ALCHEMY_API_KEY","new":"redacted"},` +
		`{"path":"providers.p.upstream","old":"https://eth-mainnet.g.alchemy.com","new":"https://a1b2c3d4e5f6a7b8.example/v2/redacted"}]`
	if string(got) != want || omitted != 0 {
		t.Errorf("got %s and %d more", got, omitted)
	}
}

// Hundreds of other changes in the same revision must not push a new destination out of its entry.
func TestLargeChangeKeepsItsDestinations(t *testing.T) {
	var callers strings.Builder
	for i := range 500 {
		fmt.Fprintf(&callers, "  caller-%d: {addresses: [10.0.%d.%d/32]}\n", i, i/250, i%250)
	}
	before := parsed(t, `providers: {p: {preset: alchemy}}`)
	after := parsed(t, "callers:\n"+callers.String()+`providers: {p: {preset: alchemy}, z: {preset: coingecko-demo, upstream: "https://other.example"}}`)
	kept, omitted := ForAudit(Diff(before, after))
	got, _ := json.Marshal(kept)
	if len(got) > maxAuditBytes+1 || omitted == 0 || !strings.Contains(string(got), `{"path":"providers.z.upstream","new":"https://other.example"}`) {
		t.Errorf("%d bytes and %d omitted: %.500s", len(got), omitted, got)
	}
}

func TestRoutineChanges(t *testing.T) {
	for path, want := range map[string]bool{
		"rate_limit.global.rate": true, "plans.free.windows.day.limit": true, "callers.web.budgets.zerion.day": true,
		"providers.p.accounts.a.windows.month.used": true, "breakers.zerion": true,
		"providers.p.upstream": false, "callers.web": false, "callers.budgets": false, "proxy.egress_proxy": false,
		"providers.p.accounts.a.keys.1.state": false, "providers.used": false, "callers.used": false, "revision": false,
	} {
		if got := (Difference{Path: path}).IsRoutine(); got != want {
			t.Errorf("%s: routine is %v", path, got)
		}
	}
}
