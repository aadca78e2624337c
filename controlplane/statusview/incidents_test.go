package statusview

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// incident is a cluster of one node, to which a test does something. The provider gets ten
// requests a second.
type incident struct {
	status.Cluster
	stats    *wire.Stats
	provider *wire.ProviderStats
	withheld []status.Withheld
}

func newIncident(t *testing.T) *incident {
	t.Helper()
	doc, _, err := config.Parse([]byte(`
rate_limit: {per_provider: {api: {rate: 5}}}
plans: {small: {windows: {month: {limit: 1000, per: month}}}}
providers: {api: {upstream: "http://127.0.0.1:1", plan: small, auth: {type: bearer}, accounts: {main: {keys: [{name: a, value_env: KEY}]}}}}
proxy: {unknown_callers: allow}
callers: {job: {addresses: [192.0.2.0/24], budgets: {api: {day: {limit: 100, per: day}}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	provider := wire.ProviderStats{Name: "api", Requests: 10, Credential: true, History: wire.History{Requests: inTenSeconds(10)}}
	stats := &wire.Stats{Mode: status.Leased, Outcomes: &wire.Outcomes{}, Providers: []wire.ProviderStats{provider}}
	return &incident{stats: stats, provider: &stats.Providers[0],
		Now: at, Config: status.Config{Revision: 2}, Document: doc, Closed: map[string]wire.StoredClosure{},
		Members: []status.Member{{ID: "n1", State: status.Live, Revision: 2, Stats: stats}}}
}

// inTenSeconds is the count of a node that has had a rate of requests for ten seconds.
func inTenSeconds(rate float64) wire.Recent {
	count := int64(math.Round(10 * rate))
	return wire.Recent{Short: count, Long: count}
}

// unserved gives some requests a cause. They are all that the caller sends, if there is one.
func (c *incident) unserved(caller, cause string, code int, rate float64) {
	u := wire.Unserved{Class: status.Describe(cause).Class, Cause: cause, Status: code, Rate: rate}
	c.provider.Unserved = append(c.provider.Unserved, u)
	c.stats.Outcomes.Unresolved = append(c.stats.Outcomes.Unresolved, wire.Unresolved{
		Provider: "api", Caller: caller, Class: u.Class, Cause: cause, Status: code,
		At: []int64{at.UnixMicro()}, Count: inTenSeconds(rate),
	})
	if caller != "" {
		u.Provider = "api"
		c.stats.Outcomes.CallerRequests = map[string]wire.Recent{caller: inTenSeconds(rate)}
		c.stats.Outcomes.Callers = []wire.CallerStats{{Name: caller, Refused: rate, Main: &u}}
	}
}

func (c *incident) window(name string, used, unaccounted int64) {
	c.Window = func(w config.Window) (period.Status, bool) {
		s := period.Status{Limit: int64(w.Limit), End: at.Add(20 * time.Hour)}
		if w.Of == name {
			s.Used, s.Unaccounted = used*int64(config.Unit), unaccounted*int64(config.Unit)
		}
		return s, true
	}
}

// Each incident is one line that names cause and remedy, and links to a place on the page.
func TestIncidents(t *testing.T) {
	for name, row := range map[string]struct {
		stage func(c *incident)
		want  []string // nil = nothing needs attention
	}{
		"all is well": {func(*incident) {}, nil},
		"a few 404s":  {func(c *incident) { c.unserved("", "provider_4xx", 404, 2) }, nil},
		"a single 404": {func(c *incident) {
			c.provider.Requests, c.provider.History.Requests = 0.1, inTenSeconds(0.1)
			c.unserved("job", "provider_4xx", 404, 0.1)
		}, nil},
		"wrong key": {func(c *incident) {
			c.provider.Credential, c.provider.UnusedKeys = false, []string{"main/a"}
			c.Closed[wire.RejectionClosure(wire.KeyClosure("api/main", "a"), "1234")] = wire.StoredClosure{}
			c.unserved("", "no_key", 503, 10)
		}, []string{"API key rejected by the provider: api/main/a", "100 %", "Replace the key", "apiproxy reload", "apiproxy keys enable api/main/a"}},
		"disabled key": {func(c *incident) {
			c.provider.UnusedKeys = []string{"main/a"}
			c.Closed[wire.KeyClosure("api/main", "a")] = wire.StoredClosure{}
			c.unserved("", "no_key", 503, 10)
		}, []string{"API key disabled by an operator: api/main/a", "100 %", "apiproxy keys enable api/main/a"}},
		"no usable key": {func(c *incident) { c.unserved("", "no_key", 503, 10) }, []string{"edit .env and run apiproxy reload"}},
		"provider's 403": {func(c *incident) { c.unserved("", "credential", 403, 10) },
			[]string{"denies access with our API key", "rejected by the provider (403)", "provider's dashboard"}},
		"spent budget": {func(c *incident) { c.window("day", 100, 0); c.unserved("job", "budget", 429, 1) },
			[]string{"Budget of a caller spent: job/api", "10 % of the requests to api", "Raise the budget"}},
		"spent month": {func(c *incident) { c.window("month", 1000, 0); c.unserved("", "quota", 429, 10) },
			[]string{"Quota of the account spent: api/main", "refused by the proxy (429)", "add an account"}},
		"withheld share": {func(c *incident) { c.withheld = []status.Withheld{{Node: "n1", Limit: "api", Ratio: 0.5}} },
			[]string{"Share withheld", "n1 holds api", "apiproxy nodes forget n1"}},
		"open breaker": {func(c *incident) {
			c.Breakers = map[string]status.Breaker{"api": {State: "open"}}
			c.unserved("", "circuit_breaker", 503, 10)
		}, []string{"Breaker open: api", "kept failing", "closes by itself"}},
		"unknown caller": {func(c *incident) { c.unserved("", "unknown_caller", 401, 1) }, []string{"Unknown caller", "(401)", "send its caller token"}},
		"denied request": {func(c *incident) { c.unserved("job", "denied", 403, 1) }, []string{"access rule", "Affected callers: job", "change the rule"}},
		"unpriced request": {func(c *incident) { c.unserved("job", "unpriced", 403, 1) },
			[]string{"Unpriced request", "apiproxy config set callers.job.allow_unpriced=true"}},
		"rate limit": {func(c *incident) { c.provider.RejectedProvider = 5; c.unserved("", "per_provider", 429, 5) },
			[]string{"Rate limit reached: api", "50 %", "apiproxy limits set api RATE"}},
		"node behind":             {func(c *incident) { c.Members[0].Revision = 1 }, []string{"old configuration: n1", "error log"}},
		"node gone":               {func(c *incident) { c.Members[0].State = status.Gone }, []string{"Node gone: n1", "Restart", "apiproxy nodes forget n1"}},
		"unaccounted units":       {func(c *incident) { c.window("month", 10, 50) }, []string{"unaccounted: api/main", "apiproxy accounts used api/main"}},
		"a few unaccounted units": {func(c *incident) { c.window("month", 10, 9) }, nil},
		"a third refused":         {func(c *incident) { c.unserved("", "plan_rate", 429, 3.7) }, []string{"provider's plan reached", "37 %"}},
		"file not applied":        {func(c *incident) { c.Config.FileProblem = "line 3: no such field" }, []string{"not applied: line 3: no such field", "apiproxy reload"}},
		"a cause of a newer node": {func(c *incident) { c.unserved("", "new_cause", 429, 9) },
			[]string{"Cause not reported", "90 %", "access log"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newIncident(t)
			row.stage(c)
			doc := status.Summarize(c.Cluster)
			doc.Withheld = c.withheld
			entries := attentionTexts(&doc)
			if len(entries) != min(len(row.want), 1) {
				t.Fatalf("needs attention: %q", entries)
			}
			text := strings.Join(slices.Concat(entries...), "\n")
			for _, want := range row.want {
				if !strings.Contains(text, want) {
					t.Errorf("%q is not in:\n%s", want, text)
				}
			}
			page := render(t, Page{Status: doc})
			for _, n := range problemNotes(english, &doc) {
				if !strings.Contains(page, `href="`+n.Link+`"`) || !strings.Contains(page, ` id="`+strings.TrimPrefix(n.Link, "#")+`"`) {
					t.Errorf("the link %q leads nowhere", n.Link)
				}
			}
		})
	}
}

func TestNothingServedIsNotHealthy(t *testing.T) {
	c := newIncident(t)
	c.provider.Attempts = 6
	c.unserved("", "credential", 403, 6)
	c.unserved("", "unknown_caller", 401, 4)
	doc := status.Summarize(c.Cluster)
	p := doc.Providers["api"]
	level, _ := english.health(&p)
	if level != bad || p.KeyState() != status.KeyRejected || len(attentionTexts(&doc)) != 2 {
		t.Errorf("the provider is %s, its key %s: %q", level, p.KeyState(), attentionTexts(&doc))
	}
	if p.SuccessRatio != 1 || p.Credential != "ok" {
		t.Errorf("success_ratio and credential have changed their meaning: %+v", p)
	}
}

// attentionTexts has the lines of each note.
func attentionTexts(doc *status.Document) (entries [][]string) {
	for _, n := range problemNotes(english, doc) {
		lines := append([]string{strings.TrimSuffix(n.What+": "+n.Who, ": ")}, n.Effects...)
		lines = slices.DeleteFunc(append(lines, n.Remedy, n.Command), func(line string) bool { return line == "" })
		for i := range lines {
			lines[i] = strings.NewReplacer(nbsp, " ", thin, " ").Replace(lines[i])
		}
		entries = append(entries, lines)
	}
	return entries
}
