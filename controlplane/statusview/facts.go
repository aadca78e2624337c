package statusview

import (
	"math"
	"time"

	"apiproxy.internal/controlplane/internal/glance"
	"apiproxy.internal/shared/status"
)

// factView is one of the three lines with which a provider's card begins.
type factView struct {
	Key, Title  string
	Level, Text string
	Fill        string // of the bar, 0 to 100; empty if there is none
}

func (lang *language) glanceWords(now time.Time) *glance.Words {
	return &glance.Words{
		Say: lang.say, Percent: lang.roundedPercent, Amount: lang.amount, Rate: lang.limitRate,
		When: func(then time.Time) string { return lang.when(now, then) },
	}
}

// roundedPercent lets shares add up to 100, but never rounds to nothing or to all.
func (lang *language) roundedPercent(x float64) string {
	if x > 0.01 && x < 0.99 {
		x = math.Round(x*100) / 100
	}
	return lang.wholePercent(x)
}

func (lang *language) newFactViews(doc *status.Document, provider string) []factView {
	f := lang.glanceWords(doc.GeneratedAt).Facts(doc, provider)
	return []factView{
		{"get", lang.say("Callers get"), f.Callers.Level, f.Callers.Text, ""},
		{"nearest", lang.say("Nearest limit"), f.Limit.Level, f.Limit.Text, short(f.Limit.Used * 100)},
		{"quota", lang.say("Quota"), f.Quota.Level, f.Quota.Text, short(f.Quota.Used * 100)},
	}
}
