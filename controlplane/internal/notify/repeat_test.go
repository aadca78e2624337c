package notify

import (
	"fmt"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/wire"
)

func TestWhenSpentIsPosted(t *testing.T) {
	const template = `
notify: [{url_env: HOOK, events: [spent]}]
providers: {api: {upstream: "https://api.example"}}
callers: {%s: {addresses: [10.0.0.0/8], budgets: {api: {month: {limit: 1000, per: month}}}}}`
	outbox := NewOutbox(wire.Outbox{})
	for _, step := range []struct {
		what, caller          string
		history               period.History
		used, refusedAt, want int64
	}{
		{"room is left", "job", period.History{Lineage: "a"}, 800, 0, 0},
		{"a request for 300 is refused", "job", period.History{Lineage: "a"}, 800, 1, 1},
		{"all is used", "job", period.History{Lineage: "a"}, 1000, 1, 0},
		{"a rename", "batch", period.History{Lineage: "a"}, 1000, 1, 0},
		{"a correction after the refusal", "batch", period.History{Lineage: "a", Corrected: 2}, 750, 1, 0},
		{"a refusal by a node that has not heard of it", "batch", period.History{Lineage: "a", Corrected: 2}, 100, 3, 0},
		{"a refusal after the correction", "batch", period.History{Lineage: "a", Corrected: 2}, 750, 4, 1},
		{"another caller with the first name", "job", period.History{Lineage: "b"}, 1000, 0, 1},
	} {
		doc, _, err := config.Parse(fmt.Appendf(nil, template, step.caller))
		if err != nil {
			t.Fatal(err)
		}
		c := using(step.used, time.Time{})
		c.History = func(string) period.History { return step.history }
		if step.refusedAt != 0 {
			c.Refusals = map[string]wire.PeriodRefusal{"budget/" + step.caller + "/api/month": {Cost: 300_000, At: step.refusedAt}}
		}
		outbox = takeOver(t, outbox)
		outbox.Observe(begin, doc.Notify, NewWatch(doc).Alerts(c))
		if got := drain(outbox, begin, doc.Notify[0]); int64(len(got)) != step.want {
			t.Errorf("%s: %d messages, want %d", step.what, len(got), step.want)
		}
	}
}

func TestRenamedKeyIsNotReportedAgain(t *testing.T) {
	outbox := NewOutbox(wire.Outbox{})
	for _, step := range []struct {
		provider, fingerprint string
		want                  int
	}{{"api", "abc", 1}, {"renamed", "abc", 0}, {"renamed", "def", 1}} {
		doc, _, err := config.Parse([]byte("notify: [{url_env: HOOK}]\nproviders: {" + step.provider + ": {preset: openai}}"))
		if err != nil {
			t.Fatal(err)
		}
		c := using(0, time.Time{})
		c.Closed = map[string]wire.StoredClosure{"key/" + step.provider + "/default/1/" + step.fingerprint: {}}
		outbox.Observe(begin, doc.Notify, NewWatch(doc).Alerts(c))
		if got := drain(outbox, begin, doc.Notify[0]); len(got) != step.want {
			t.Errorf("%+v: %d messages", step, len(got))
		}
	}
}
