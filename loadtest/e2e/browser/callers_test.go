package browser

import (
	"net/http"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/testkit"
)

// An operator changes a budget, disables the caller, and has the resulting refusal explained.
func TestCallersOfARealCluster(t *testing.T) {
	t.Parallel()
	b := browser(t)
	doc, _, err := config.Parse([]byte(`
providers: {up: {upstream: "http://127.0.0.1:1"}}
proxy: {unknown_callers: allow}
callers: {job: {addresses: [127.0.0.0/8], budgets: {up: {month: {limit: 100, per: month}}}}}`))
	testkit.Must(t, err)
	f, err := rig.StartFleet(t.TempDir(), token, 1, doc)
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, f.Stop()) })
	p, err := b.OpenStatus(f.ControlURL, Screen{Width: 360, Height: 740})
	testkit.Must(t, err)
	t.Cleanup(p.Close)
	testkit.Must(t, p.WaitNode("node-1", "live"))

	const row = `document.getElementById("caller-job")`
	for _, step := range []struct {
		button, form string
		values       map[string]string
		shown        string
	}{
		{".budget button", "budget", map[string]string{"limit": "2k"}, "of 2k requests"},
		{".c-do [data-do=budget]", "budget", map[string]string{"provider": "up", "per": "day", "limit": "70"}, "of 70 requests"},
		{"[data-do=disable]", "caller", map[string]string{}, "disabled"},
	} {
		testkit.Must(t, p.Run(row+`.querySelector(`+quote(step.button)+`).click()`))
		result, err := p.fill(step.form, Change{Token: token}, step.values)
		testkit.Must(t, err)
		if strings.HasPrefix(result, "Refused") {
			t.Fatalf("%s: %s", step.button, result)
		}
		testkit.Must(t, p.Wait(step.shown, row+`.textContent.includes(`+quote(step.shown)+`)`))
	}

	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, f.NodeURLs[0]+"/up/x", nil)
	testkit.Must(t, err)
	response, err := http.DefaultClient.Do(request)
	testkit.Must(t, err)
	testkit.Must(t, response.Body.Close())
	testkit.Must(t, p.Wait("the refusal is listed", `document.querySelector("#unserved [data-do=explain]")`))
	testkit.Must(t, p.Run(`document.querySelector("#unserved [data-do=explain]").click()`))
	testkit.Must(t, p.Wait("it is explained", `document.querySelector("#explain .result").textContent.includes("has disabled this caller")`))
	if eval[bool](t, p, `document.documentElement.scrollWidth > document.documentElement.clientWidth`) {
		t.Error("the page scrolls sideways")
	}
}
