package wire

import "time"

// OutboxKey is that of the Outbox in ConfigBucket.
const OutboxKey = "outbox"

// Outbox is what leaders have to post to webhooks, and what they need not post again.
type Outbox struct {
	Head
	Epoch uint64 `json:"epoch"` // of the leader that wrote it
	// Webhooks are by a hash of the place of their URL.
	Webhooks map[string]*WebhookQueue `json:"webhooks,omitempty"`
}

// WebhookQueue is the Outbox of one webhook.
type WebhookQueue struct {
	// Seen are the conditions that were queued, by hash, and until when in Unix seconds.
	Seen    map[string]int64 `json:"seen,omitempty"`
	Pending []Notification   `json:"pending,omitempty"`
	// Open are the problems that were announced, and whose end has not been queued.
	Open []ProblemID `json:"open,omitempty"`
}

// ProblemID identifies one subject of a problem of the status.
type ProblemID struct {
	Kind    string `json:"kind,omitempty"`
	Subject string `json:"subject,omitempty"`
	Cause   string `json:"cause,omitempty"` // only with the kind not_served
}

// Notification is the body that a webhook gets.
type Notification struct {
	ID    string    `json:"id"`
	Event string    `json:"event"`
	Time  time.Time `json:"time"`
	Text  string    `json:"text"`

	Provider  string    `json:"provider,omitempty"`
	Account   string    `json:"account,omitempty"`
	Caller    string    `json:"caller,omitempty"`
	Key       string    `json:"key,omitempty"`
	Window    string    `json:"window,omitempty"`
	Threshold int       `json:"threshold,omitempty"` // per cent
	Used      float64   `json:"used,omitempty"`
	Limit     float64   `json:"limit,omitempty"`
	Unit      string    `json:"unit,omitempty"`
	ResetsAt  time.Time `json:"resets_at,omitzero"`
	Forecast  time.Time `json:"forecast_at,omitzero"`

	ProblemID
	Resolved bool `json:"resolved,omitempty"` // The problem has ended.
}
