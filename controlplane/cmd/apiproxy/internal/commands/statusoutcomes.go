package commands

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"apiproxy.internal/controlplane/internal/glance"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// drawGlance says what needs attention and what to do, then how each provider is, and then gives the advice.
func drawGlance(t *table, doc *status.Document) {
	problems, advice := glance.Problems(doc, doc.Problems)
	if len(problems) == 0 {
		t.line("")
		t.line("Everything works.")
	}
	for _, p := range problems {
		drawProblem(t, doc, "! ", &p)
	}
	drawFacts(t, doc)
	for _, p := range advice {
		mark := "Advice: "
		if glance.IsConditional(&p) {
			mark = ""
		}
		drawProblem(t, doc, mark, &p)
	}
}

// fewProviders have room for their facts on one screen. Among more, only those with a warning show them.
const fewProviders = 6

// drawFacts gives each fact a line, because --watch cuts lines at the terminal's width.
func drawFacts(t *table, doc *status.Document) {
	words := glance.Words{
		Say: fmt.Sprintf, Percent: percent, Rate: limitRate,
		Amount: func(x float64) string { return strconv.FormatFloat(rounded(x), 'f', -1, 64) },
		When:   func(then time.Time) string { return moment(&then) },
	}
	marks := map[string]string{status.LevelWarn: "! ", status.LevelBad: "! "}
	if len(doc.Providers) > 0 {
		t.line("")
	}
	var omitted []string
	for _, name := range slices.Sorted(maps.Keys(doc.Providers)) {
		f := words.Facts(doc, name)
		hasWarning := marks[f.Callers.Level]+marks[f.Limit.Level]+marks[f.Quota.Level] != ""
		if len(doc.Providers) > fewProviders && !hasWarning {
			omitted = append(omitted, name)
			continue
		}
		t.row(name, "callers get", marks[f.Callers.Level]+f.Callers.Text)
		t.row("", "nearest limit", marks[f.Limit.Level]+f.Limit.Text)
		t.row("", "quota", marks[f.Quota.Level]+f.Quota.Text)
	}
	if len(omitted) > 0 {
		t.line("See the tables below for %s.", shortList(omitted))
	}
}

func drawProblem(t *table, doc *status.Document, mark string, p *status.Problem) {
	who := strings.TrimSpace(shortList(p.Subjects) + " " + p.Detail)
	t.line("")
	t.line("%s%s", mark, strings.TrimSuffix(p.Text+": "+who, ": "))
	for _, a := range p.Effects {
		drawEffect(t, doc, &a)
	}
	if p.Kind == "node_gone" && slices.ContainsFunc(doc.Withheld, func(w status.Withheld) bool { return slices.Contains(p.Subjects, w.Node) }) {
		t.line("  Share withheld for a silent node: the others cannot use its part of the limits yet.")
	}
	if len(p.Nodes) > 0 {
		t.line("  Affected nodes: %s", shortList(p.Nodes))
	}
	for _, text := range []string{p.Remedy, p.Command} {
		if text != "" {
			t.line("  %s", text)
		}
	}
}

// shortList has as many names as the status page; -o json has all.
func shortList(names []string) string { return config.ShortList(names, 6) }

func drawEffect(t *table, doc *status.Document, a *status.Attention) {
	provider, class := a.Provider, a.Class
	if provider == status.NoProvider {
		provider = "no provider"
	}
	if a.Status != 0 {
		class += " (" + strconv.Itoa(a.Status) + ")"
	}
	if glance.IsCoveredByCache(doc, a) {
		class = "failed at the provider; callers got a stale response where the cache had one"
	}
	requests, last := "Requests", ""
	if glance.IsPast(doc, a) {
		requests = "Earlier requests"
	} else if a.Ratio > 0 {
		requests = percent(a.Ratio) + " of the requests"
	}
	if !a.LastAt.IsZero() {
		last = " The last one was " + age(doc.GeneratedAt.Sub(a.LastAt)) + " ago."
	}
	t.line("  %s to %s: %s.%s", requests, provider, class, last)
	if len(a.Callers) > 0 {
		t.line("  Affected callers: %s", strings.Join(a.Callers, ", "))
	}
}

func drawDrift(t *table, drift *status.Drift) {
	if drift != nil {
		t.line("")
		t.line("The configuration differs from its file in: %s", drift)
		t.line("  To see what is in force: apiproxy config get --short")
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
				t.row("PROVIDER", "NOT SERVED", "CLASS", "CAUSE")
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
	served := "SERVED"
	if glance.StalePerSecond(doc) > 0 {
		served = "FRESH OR STALE"
	}
	t.row("CALLER", "REQUESTS", served, "REFUSED", "REJECTED", "FAILED", "MAIN CAUSE")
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
