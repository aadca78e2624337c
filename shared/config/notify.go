package config

import (
	"slices"
	"strconv"
	"strings"
)

// Webhook is where the leader posts events.
type Webhook struct {
	// URL is a secret of the controllers.
	URL *SecretRef `json:"url"`
	// Events are those that are posted; nil = all.
	Events []string `json:"events" oneof:"threshold forecast spent key_out breaker_open problem"`
	// Format is the service whose messages and responses are used; empty = as the URL shows.
	Format string `json:"format" oneof:"json feishu wecom dingtalk discord teams"`
}

// WebhookText is a Webhook as the document has it.
type WebhookText struct {
	URLEnv  string   `json:"url_env,omitempty"`
	URLFile string   `json:"url_file,omitempty"`
	Events  []string `json:"events,omitempty" oneof:"threshold forecast spent key_out breaker_open problem"`
	Format  string   `json:"format,omitempty" oneof:"json feishu wecom dingtalk discord teams"`
}

// MarshalJSON writes the reference as the document has it.
func (w Webhook) MarshalJSON() ([]byte, error) {
	place := secretText(nil, nil, w.URL)
	return encode(WebhookText{place.ValueEnv, place.ValueFile, w.Events, w.Format})
}

// The values of Webhook.Events.
const (
	EventThreshold   = "threshold"
	EventForecast    = "forecast"
	EventSpent       = "spent"
	EventKeyOut      = "key_out"
	EventKeyRejected = "key_rejected" // goes to the webhooks that want EventKeyOut
	EventBreakerOpen = "breaker_open"
	EventProblem     = "problem"
)

// The values of Webhook.Format.
const (
	FormatJSON     = "json"
	FormatFeishu   = "feishu"
	FormatWeCom    = "wecom"
	FormatDingTalk = "dingtalk"
	FormatDiscord  = "discord"
	FormatTeams    = "teams"
)

// MaxWebhooks is how many a document may have.
const MaxWebhooks = 8

// Wants reports whether an event is posted to the webhook.
func (w *Webhook) Wants(event string) bool {
	if event == EventKeyRejected {
		event = EventKeyOut
	}
	return len(w.Events) == 0 || slices.Contains(w.Events, event)
}

func (r *report) notify(doc *Document) {
	if len(doc.Notify) > MaxWebhooks {
		r.refuse("notify", "has more than "+strconv.Itoa(MaxWebhooks)+" webhooks", "remove some")
	}
	for i, w := range doc.Notify {
		path := item("notify", i)
		if w.URL == nil {
			r.refuse(path, "has no URL", "the URL is a secret: write url_env: NAME or url_file: PATH")
			continue
		}
		r.secret(path, namedSecret{"url", w.URL})
		if strings.Contains(w.URL.File, "://") {
			r.refuse(child(path, "url_file"), "holds the URL itself, which every reader of the configuration would see", "write the path of a file that has the URL")
		}
		if slices.ContainsFunc(doc.Notify[:i], func(other Webhook) bool { return other.URL != nil && *other.URL == *w.URL }) {
			r.refuse(path, "has the URL of an earlier webhook", "list all its events in one entry")
		}
		if w.Events != nil && len(w.Events) == 0 {
			r.refuse(child(path, "events"), "is empty", "name events, or remove it for all")
		}
	}
}

// percents is a set that compares with ==.
type percents [2]uint64

// thresholds are warn and warn_at together.
func (w *PlanWindow) thresholds() (set percents) {
	all := []Percent{w.Warn}
	if w.WarnAt != nil {
		all = append(all, *w.WarnAt...)
	}
	for _, p := range all {
		set[p/64] |= 1 << (p % 64)
	}
	return set
}

// Thresholds are the parts of the limit at which there is a warning, the lowest first.
func (w *Window) Thresholds() (all []Percent) {
	for p := Percent(1); p <= 100; p++ {
		if w.thresholds[p/64]>>(p%64)&1 != 0 {
			all = append(all, p)
		}
	}
	return all
}

// Of is that part of an amount.
func (p Percent) Of(u Units) Units { return u / 100 * Units(p) }
