package browser

import (
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/testkit"
)

// An operator enters a contract of 50 a second and 1M a month, for a plan that two accounts have.
func TestWindowsOfARealCluster(t *testing.T) {
	t.Parallel()
	b := browser(t)
	doc, _, err := config.Parse([]byte(`
plans: {p: {windows: {second: {limit: 3, per: 1s, shape: bucket}, day: {limit: 2000, per: day}}}}
providers: {up: {upstream: "http://127.0.0.1:1", plan: p}, other: {upstream: "http://127.0.0.1:2", plan: p}}`))
	testkit.Must(t, err)
	f, err := rig.StartFleet(t.TempDir(), token, 1, doc)
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, f.Stop()) })
	p, err := b.OpenStatus(f.ControlURL, Screen{Width: 360, Height: 740})
	testkit.Must(t, err)
	t.Cleanup(p.Close)
	testkit.Must(t, p.WaitNode("node-1", "live"))

	for _, step := range []struct {
		which, field, value string
		boxes               []string
		said, shown         string
	}{
		{"up", "rate", "50", nil, "apiproxy limits set up/second 50", `/Limit per second[^\n]*tightest rate/`},
		{"up/second", "amount", "60", nil, "is also that of other/default", `/of 3\b/`},
		{"up/second", "amount", "60", []string{"all"}, "Applied on 1 of 1", `/Our rate limit, tightest rate/`},
		{"up/month", "amount", "1M", []string{"all"}, "apiproxy limits delete up/day", `/of 1M/`},
		{"up/day", "amount", "", []string{"all", "removal"}, "Applied on 1 of 1", `/^(?![^]*Limit per day)/`},
	} {
		const form = `document.querySelector("#limit-dialog form")`
		testkit.Must(t, p.Run(card("up")+`.querySelector("[data-do=limit]").click()`))
		testkit.Must(t, p.Wait("the windows are offered", form+`.elements.which.length > 1`))
		testkit.Must(t, p.Run(form+`.elements.which.value = `+quote(step.which)))
		testkit.Must(t, p.Run(form+`.elements.which.dispatchEvent(new Event("change", {bubbles: true}))`))
		testkit.Must(t, p.Wait("the field is shown", form+`.elements.`+step.field+`.checkVisibility()`))
		for _, box := range step.boxes {
			testkit.Must(t, p.Run(form+`.elements.`+box+`.click()`))
		}
		result, err := p.fill("limit", Change{Token: token}, map[string]string{step.field: step.value})
		testkit.Must(t, err)
		if !strings.Contains(result, step.said) {
			t.Fatalf("%s: %s", step.which, result)
		}
		testkit.Must(t, p.Wait(step.shown, step.shown+`.test(`+card("up")+`.textContent)`))
	}
}
