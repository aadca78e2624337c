package notify

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

var (
	begin = time.Date(2026, 3, 10, 12, 0, 0, 0, time.UTC)
	reset = time.Date(2026, 4, 1, 0, 0, 0, 0, time.UTC)
)

func document(t *testing.T) *config.Document {
	t.Helper()
	doc, _, err := config.Parse([]byte(`
notify: [{url_env: ALL}, {url_env: SPENT, events: [spent]}]
plans:
  p:
    unit: "<!channel> @here"
    windows: {month: {limit: 1000, per: month, warn: 80%, warn_at: [50%, 100%]}, minute: {limit: 10, per: minute}}
providers:
  api: {upstream: "https://api.example", plan: p, auth: {type: header, header: x-key, value_env: KEY}}
callers:
  job: {addresses: [10.0.0.0/8], budgets: {api: {day: {limit: 2000, per: day, warn: 30%}}}}
`))
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

func using(units int64, forecast time.Time) Cluster {
	return Cluster{Window: func(w config.Window) (period.Status, bool) {
		s := period.Status{End: reset, Limit: int64(w.Limit), Used: units * 1000}
		if w.Caller == "" {
			s.Forecast = forecast
		}
		return s, true
	}}
}

func TestAlerts(t *testing.T) {
	closed := func(name string, c wire.Closure) Cluster {
		x := using(0, time.Time{})
		x.Closed = map[string]wire.StoredClosure{name: {Closure: c}}
		return x
	}
	needing := func(units int64) Cluster {
		return Cluster{Window: func(w config.Window) (period.Status, bool) {
			return period.Status{End: reset, Limit: int64(w.Limit), Used: 995_000, Needed: units * 1000}, w.Caller == ""
		}}
	}
	broken := using(0, time.Time{})
	broken.Breakers = map[string]status.Breaker{"api": {State: "half_open"}, "other": {State: "closed"}}
	for name, c := range map[string]struct {
		Cluster
		want string
	}{
		"below":       {using(499, time.Time{}), ""},
		"first":       {using(500, time.Time{}), "threshold 50"},
		"budget":      {using(600, time.Time{}), "job threshold 30, threshold 50"},
		"forecast":    {using(100, begin), "forecast 0"},
		"all":         {using(1000, begin), "job threshold 30, threshold 50, threshold 80, threshold 100, spent 0"},
		"enough left": {needing(5), "threshold 50, threshold 80"},
		"too little":  {needing(6), "threshold 50, threshold 80, spent 0"},
		"by provider": {closed("window/api/default/month", wire.Closure{Reason: "spent"}), "spent 0"},
		"slow down":   {closed("window/api/default/minute", wire.Closure{Reason: "slow_down"}), ""},
		"rejected":    {closed("key/api/default/1/abc", wire.Closure{Reason: "bad_key", Message: "<!here>"}), "key_out 0"},
		"disabled":    {closed("key/api/default/1", wire.Closure{Author: "admin"}), ""},
		"breaker":     {broken, "breaker_open 0"},
	} {
		var got []string
		for _, a := range NewWatch(document(t)).Alerts(c.Cluster) {
			got = append(got, strings.TrimSpace(a.Caller+" "+a.Event+" "+strconv.Itoa(a.Threshold)))
			if a.Provider != "api" || !strings.Contains(a.Text, "api") || strings.Contains(a.Text, "<") || strings.Contains(a.Text, "@here") {
				t.Errorf("%s: %+v", name, a)
			}
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: %q, want %s", name, got, c.want)
		}
	}
}

// takeOver is the outbox of the next leader.
func takeOver(t *testing.T, o *Outbox) *Outbox {
	t.Helper()
	var stored wire.Outbox
	if text, err := json.Marshal(o.Stored()); err != nil || json.Unmarshal(text, &stored) != nil {
		t.Fatal(err)
	}
	return NewOutbox(stored)
}

func drain(o *Outbox, now time.Time, hook config.Webhook) (ids []string) {
	for n, ok := o.Next(now, Name(hook)); ok; n, ok = o.Next(now, Name(hook)) {
		ids = append(ids, n.ID)
		o.Done(now, Name(hook), n.ID, true)
	}
	return ids
}

func TestOnlyUnconfirmedIsRepeated(t *testing.T) {
	doc := document(t)
	all, spent, alerts := doc.Notify[0], doc.Notify[1], NewWatch(doc).Alerts(using(1000, time.Time{}))
	o := NewOutbox(wire.Outbox{})
	o.Observe(begin, doc.Notify, alerts)
	first, _ := o.Next(begin, Name(all))
	if _, again := o.Next(begin, Name(all)); again {
		t.Error("two deliveries at a time")
	}
	o.Done(begin, Name(all), first.ID, false)
	if _, early := o.Next(begin, Name(all)); early || len(drain(o, begin, spent)) != 1 {
		t.Error("a failed delivery is repeated at once, or holds up another webhook")
	}
	later := begin.Add(time.Hour)
	o = takeOver(t, o)
	o.Observe(later, doc.Notify, alerts)
	ids := drain(o, later, all)
	if len(ids) != len(alerts) || ids[0] != first.ID || drain(o, later, spent) != nil {
		t.Errorf("the next leader posts %v, the first of which was %s", ids, first.ID)
	}
	o = takeOver(t, o)
	o.Observe(later.Add(time.Hour), doc.Notify, nil) // an operator has corrected the total
	o.Observe(later.Add(2*time.Hour), doc.Notify, alerts)
	if drain(o, later, all) != nil || o.Changed {
		t.Error("a threshold is posted twice in a period")
	}
	lost := NewOutbox(wire.Outbox{})
	lost.Observe(later, doc.Notify, alerts)
	if !slices.Equal(drain(lost, later, all), ids) {
		t.Error("ids differ after a lost store")
	}
}

func TestAnOutageIsPostedOnce(t *testing.T) {
	hooks, open := document(t).Notify[:1], []Alert{{Condition: "breaker/api"}}
	o := NewOutbox(wire.Outbox{})
	var ids []string
	for minute := range 60 {
		now, alerts := begin.Add(time.Duration(minute)*time.Minute), open
		if minute%2 == 1 || (minute > 20 && minute < 30) { // it flaps, then it is calm for nine minutes
			alerts = nil
		}
		o = takeOver(t, o)
		o.Observe(now, hooks, alerts)
		ids = append(ids, drain(o, now, hooks[0])...)
	}
	if len(ids) != 2 || ids[0] == ids[1] {
		t.Errorf("two outages are %v", ids)
	}
}

func TestOutboxIsBounded(t *testing.T) {
	var hooks []config.Webhook
	for i := range config.MaxWebhooks {
		hooks = append(hooks, config.Webhook{URL: &config.SecretRef{Env: "URL" + strconv.Itoa(i)}})
	}
	var alerts []Alert
	for i := range MaxSeen + 1 {
		alerts = append(alerts, Alert{Text: strings.Repeat("x", 800), Condition: strconv.Itoa(i), Until: reset})
	}
	o, delivered := NewOutbox(wire.Outbox{}), 0
	for range MaxSeen/MaxPending - 1 {
		o.Observe(begin, hooks[:1], alerts)
		delivered += len(drain(o, begin, hooks[0]))
	}
	o.Observe(begin, hooks[:1], alerts)
	if size := len(wire.Encode(o.Stored())) * len(hooks); delivered != MaxSeen-MaxPending || size > wire.MaxMessage {
		t.Errorf("%d delivered; full queues have %d bytes", delivered, size)
	}
	if expired := o.Observe(begin.Add(GiveUp+time.Second), hooks[:1], alerts); len(expired) != MaxPending {
		t.Errorf("%d are given up", len(expired))
	}
	o.Observe(begin, nil, alerts)
	if len(o.Stored().Webhooks) != 0 {
		t.Error("the queue of a removed webhook stays")
	}
}

func TestRetryAfterOutlastsTheBackoff(t *testing.T) {
	hooks := document(t).Notify[:1]
	o, name := NewOutbox(wire.Outbox{}), Name(hooks[0])
	o.Observe(begin, hooks, []Alert{{Condition: "a"}})
	n, _ := o.Next(begin, name)
	o.Done(begin, name, n.ID, false)
	o.Pause(name, begin.Add(time.Minute))
	if drain(o, begin.Add(59*time.Second), hooks[0]) != nil || len(drain(o, begin.Add(time.Minute), hooks[0])) != 1 {
		t.Error("the next try is not at the stated time")
	}
}
