package commands

import (
	"maps"
	"slices"
	"strings"

	"apiproxy.internal/shared/status"
)

// drawAttention says why providers or callers are mostly not served, and what to do.
func drawAttention(t *table, doc *status.Document) {
	if doc.Config.FileProblem != "" {
		t.line("")
		t.line("! An edit of the configuration file was not applied: %s", doc.Config.FileProblem)
	}
	if drift := doc.Config.Drift; drift != nil {
		t.line("")
		t.line("The configuration differs from its file in: %s", drift)
		t.line("  To see the values: apiproxy config diff -f FILE")
	}
	drawAdoptable(t, doc.Adoptable)
	for _, name := range slices.Sorted(maps.Keys(doc.Providers)) {
		if paths := doc.Providers[name].ItemBackOffs; len(paths) > 0 {
			t.line("")
			t.line("! %s: combining ids is paused for %s", name, strings.Join(paths, ", "))
			t.line("  The provider rejected a request with added ids. If this repeats, lower max_ids or max_url_length in cache_items.")
		}
	}
	for _, a := range doc.Attention {
		t.line("")
		t.line("! %s: %s (%s of its requests)", a.Provider, a.Text, percent(a.Ratio))
		caller := ""
		if len(a.Callers) > 0 {
			caller = a.Callers[0]
			t.line("  Affected callers: %s", strings.Join(a.Callers, ", "))
		}
		t.line("  %s", a.Remedy)
		command := status.Describe(a.Cause).CommandFor(a.Provider, caller)
		if command != "" {
			t.line("  %s", command)
		}
	}
}

// classCells are the parts of the requests that were served, refused, rejected and have failed.
func classCells(o *status.Outcomes) []string {
	total := o.Total()
	if total == 0 {
		return []string{"-", "-", "-", "-"}
	}
	return []string{percent(o.Served / total), percent(o.Refused / total), percent(o.Rejected / total), percent(o.Failed / total)}
}

// drawCauses says why requests to each provider were not served.
func drawCauses(t *table, doc *status.Document) {
	begun := false
	for _, name := range slices.Sorted(maps.Keys(doc.Providers)) {
		for _, c := range doc.Providers[name].Outcomes.Causes {
			if !begun {
				t.line("")
				t.row("NOT SERVED AT", "REQUESTS", "CLASS", "CAUSE")
				begun = true
			}
			t.row(name, perSecond(c.PerSecond), c.Class, status.Describe(c.Cause).Text)
		}
	}
}

// drawActiveCallers lists the callers that have requests.
func drawActiveCallers(t *table, doc *status.Document) {
	active := slices.DeleteFunc(slices.Clone(doc.Callers), func(c status.Caller) bool { return c.Outcomes.Total() == 0 })
	if len(active) == 0 {
		return
	}
	t.line("")
	t.row("CALLER", "REQUESTS", "SERVED", "REFUSED", "REJECTED", "FAILED", "MAIN CAUSE")
	for _, c := range active {
		cause := "-"
		if len(c.Outcomes.Causes) > 0 {
			cause = status.Describe(c.Outcomes.Causes[0].Cause).Text
		}
		t.row(slices.Concat([]string{c.Name, perSecond(c.Outcomes.Total())}, classCells(&c.Outcomes), []string{cause})...)
	}
	if doc.CallersPartial {
		t.line("These rates may be too low, because not every node reports every caller.")
	}
}
