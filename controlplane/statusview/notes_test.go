package statusview

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

func TestProblemAndCardHaveOneFigure(t *testing.T) {
	for name, row := range map[string]struct {
		cause        string
		rate, stale  float64
		effect, card string
	}{
		"refusals":        {"plan_rate", 3.66, 0, "37 % of the requests to api", "37 % refused"},
		"failures":        {"timeout", 5, 0, "50 % of the requests to api", "50 % failed"},
		"stale responses": {"timeout", 1, 9, "Requests to api", "90 % stale responses, 10 % failed"},
		"it has ended":    {"plan_rate", 0, 0, "Earlier requests to api", "100 % served"},
	} {
		c := newIncident(t)
		c.unserved("", row.cause, 503, row.rate)
		c.provider.Stale = row.stale
		c.provider.History.Requests.Long, c.stats.Outcomes.Unresolved[0].Count.Long = 1000, 240
		doc := status.Summarize(c.Cluster)
		if row.rate == 0 {
			doc.Attention[0].LastAt = doc.GeneratedAt.Add(-time.Minute)
		}
		effect := attentionTexts(&doc)[0][1]
		card := strings.Join(strings.Fields(english.newFactViews(&doc, "api")[0].Text), " ")
		if !strings.HasPrefix(effect, row.effect) || !strings.Contains(card, row.card) || doc.Attention[0].Ratio != 0.24 {
			t.Errorf("%s: %q is above %q, and the ratio is %v", name, effect, card, doc.Attention[0].Ratio)
		}
	}
}

func TestLostNodeIsAmberWhileTheOthersServe(t *testing.T) {
	for name, row := range map[string]struct {
		stage func(*incident)
		want  string
	}{
		"all are served":   {func(*incident) {}, warn},
		"a 404":            {func(c *incident) { c.unserved("", "provider_4xx", 404, 0.1) }, warn},
		"a refusal":        {func(c *incident) { c.unserved("", "no_share", 429, 0.1) }, bad},
		"a failure":        {func(c *incident) { c.unserved("", "timeout", 504, 0.1) }, bad},
		"a stale response": {func(c *incident) { c.provider.Stale = 0.1 }, bad},
		"no node is left":  {func(c *incident) { c.Members[0].State = status.Gone }, bad},
	} {
		c := newIncident(t)
		c.Members = append(c.Members, status.Member{ID: "n2", State: status.Gone})
		row.stage(c)
		doc := status.Summarize(c.Cluster)
		if level, _ := english.headline(problemNotes(english, &doc)); level != row.want || doc.FindProblems()[0].Level != bad {
			t.Errorf("%s: the headline is %s for %+v", name, level, doc.FindProblems())
		}
		page := render(t, Page{Status: doc})
		for _, text := range []string{"No request is refused or fails", `data-state="gone" data-level="warn"`} {
			if want := row.want == warn; strings.Contains(page, text) != want {
				t.Errorf("%s: want %q on the page: %v", name, text, want)
			}
		}
	}
}

// notInPlan is the status after each preset's provider has rejected three requests with that code.
func notInPlan(code int, presets ...string) status.Document {
	var providers []string
	stats := &wire.Stats{Outcomes: &wire.Outcomes{}}
	for _, name := range presets {
		providers = append(providers, fmt.Sprintf("%[1]s: {preset: %[1]s}", name))
		stats.Outcomes.Unresolved = append(stats.Outcomes.Unresolved, wire.Unresolved{
			Provider: name, Class: status.ClassRejected, Cause: "not_in_plan", Status: code, At: []int64{at.UnixMicro(), at.UnixMicro(), at.UnixMicro()},
		})
	}
	doc, _, err := config.Parse([]byte("providers: {" + strings.Join(providers, ", ") + "}"))
	if err != nil {
		panic(err)
	}
	return status.Summarize(status.Cluster{Now: at, Document: doc, Members: []status.Member{{State: status.Live, Stats: stats}}})
}

// presetHint is the sentence that a preset's signal adds to the remedy.
func presetHint(code int, preset string) string {
	return strings.TrimSpace(strings.TrimSuffix(notInPlan(code, preset).Unresolved[0].Remedy, status.Describe("not_in_plan").Remedy))
}

func TestDisabledNetworkGetsNoHintAboutDomains(t *testing.T) {
	if hint := presetHint(403, "alchemy-free"); hint != "" {
		t.Error(hint)
	}
}

func TestHintStaysWithItsProviderAndStatusCode(t *testing.T) {
	for lang, hint := range map[*language]string{english: "other host: set COINGECKO_PLAN", chinese: "请把 COINGECKO_PLAN"} {
		general := lang.say(status.Describe("not_in_plan").Remedy)
		notes := problemNotes(lang, new(notInPlan(400, "alchemy-free", "coingecko-basic")))
		if len(notes) != 2 || notes[0].Remedy != general || !strings.Contains(notes[1].Remedy, hint) || !strings.HasSuffix(notes[1].Remedy, general) {
			t.Errorf("%s: %+v", lang.Tag, notes)
		}
	}
}
