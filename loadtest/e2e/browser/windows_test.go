package browser

import (
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
)

// An operator enters a contract of 50 a second and 1M a month, for a plan that two accounts have.
func TestWindowsOfARealCluster(t *testing.T) {
	t.Parallel()
	b := browser(t)
	doc, _, err := config.Parse([]byte(`
plans: {p: {windows: {second: {limit: 3, per: 1s}, day: {limit: 2000, per: day}}}}
providers: {up: {upstream: "http://127.0.0.1:1", plan: p}, other: {upstream: "http://127.0.0.1:2", plan: p}}`))
	must(t, err)
	f, err := rig.StartFleet(t.TempDir(), token, 1, doc)
	must(t, err)
	t.Cleanup(func() { must(t, f.Stop()) })
	p, err := b.OpenStatus(f.ControlURL, Screen{Width: 360, Height: 740})
	must(t, err)
	t.Cleanup(p.Close)
	must(t, p.WaitNode("node-1", "live"))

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
		must(t, p.Run(card("up")+`.querySelector("[data-do=limit]").click()`))
		must(t, p.Wait("the windows are offered", form+`.elements.which.length > 1`))
		must(t, p.Run(form+`.elements.which.value = `+quote(step.which)))
		must(t, p.Run(form+`.elements.which.dispatchEvent(new Event("change", {bubbles: true}))`))
		must(t, p.Wait("the field is shown", form+`.elements.`+step.field+`.checkVisibility()`))
		for _, box := range step.boxes {
			must(t, p.Run(form+`.elements.`+box+`.click()`))
		}
		result, err := p.fill("limit", Change{Token: token}, map[string]string{step.field: step.value})
		must(t, err)
		if !strings.Contains(result, step.said) {
			t.Fatalf("%s: %s", step.which, result)
		}
		must(t, p.Wait(step.shown, step.shown+`.test(`+card("up")+`.textContent)`))
	}
}
