package notify

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// The bounds of one webhook. With them a stored outbox stays below wire.MaxMessage. A condition
// that finds no room is queued later, if it still holds.
const (
	MaxPending = 100
	MaxSeen    = 5000
	// openWeight is how many of MaxSeen an open problem takes, because it is stored in full.
	openWeight = 10
	// GiveUp is for how long a delivery is tried.
	GiveUp = 24 * time.Hour
	// linger is how long a condition has to be over before it is news again.
	linger = 5 * time.Minute
	// maxBackoff is the longest pause between two tries.
	maxBackoff = 5 * time.Minute
)

// Outbox queues notifications for each webhook. Not safe for simultaneous use.
type Outbox struct {
	// queues holds the stored state, by Name. After Observe it has exactly the configured webhooks.
	queues map[string]*wire.WebhookQueue
	// tries has an entry for a webhook during a delivery or a pause. It is not stored,
	// so a new leader tries at once.
	tries  map[string]try
	timers timers
	// Changed says that the outbox has to be stored. Whoever stores it resets that.
	Changed bool
}

// try is the state of the deliveries to one webhook. None begins while one is running or before
// next. backoff is the pause after the last failure, and doubles up to maxBackoff.
type try struct {
	next    time.Time
	backoff time.Duration
	running bool
}

// NewOutbox continues a stored one.
func NewOutbox(stored wire.Outbox) *Outbox {
	o := &Outbox{queues: map[string]*wire.WebhookQueue{}, tries: map[string]try{}}
	maps.Copy(o.queues, stored.Webhooks)
	maps.DeleteFunc(o.queues, func(_ string, q *wire.WebhookQueue) bool { return q == nil })
	return o
}

// Resume keeps the remembered conditions until a new leader has had time to hear the nodes, however
// long there was no leader.
func (o *Outbox) Resume(now time.Time) {
	for _, q := range o.queues {
		for key, until := range q.Seen {
			q.Seen[key] = max(until, now.Add(linger).Unix())
		}
	}
}

// Stored is what outlives a leader. It is valid until the next call of another method.
func (o *Outbox) Stored() wire.Outbox { return wire.Outbox{Webhooks: o.queues} }

// Name identifies a webhook by the place of its URL.
func Name(w config.Webhook) string { return digest(w.URL.Env + "\x00" + w.URL.File) }

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// Observe queues the conditions that are new to a webhook, and returns what it has given up.
func (o *Outbox) Observe(now time.Time, hooks []config.Webhook, alerts []Alert) (expired []wire.Notification) {
	names := make([]string, len(hooks))
	for i, hook := range hooks {
		names[i] = Name(hook)
		q := o.queues[names[i]]
		if q == nil {
			q = new(wire.WebhookQueue)
			o.queues[names[i]] = q
		}
		for len(q.Pending) > 0 && now.Sub(q.Pending[0].Time) > GiveUp {
			expired, q.Pending, o.Changed = append(expired, q.Pending[0]), q.Pending[1:], true
		}
		for _, a := range alerts {
			if hook.Wants(a.Event) {
				o.observe(now, q, a)
			}
		}
		maps.DeleteFunc(q.Seen, func(_ string, until int64) bool { return now.Unix() > until })
	}
	before := len(o.queues)
	maps.DeleteFunc(o.queues, func(name string, _ *wire.WebhookQueue) bool { return !slices.Contains(names, name) })
	o.Changed = o.Changed || len(o.queues) < before
	return expired
}

func (o *Outbox) observe(now time.Time, q *wire.WebhookQueue, a Alert) {
	key, n, until := digest(a.Condition), a.Notification, a.Until
	n.ID, n.Time = key, now.UTC().Truncate(time.Second)
	if until.IsZero() {
		n.ID, until = digest(a.Condition+" "+n.Time.String()), now.Truncate(time.Minute) // not a write each second
	}
	before, seen := q.Seen[key]
	if !seen && (!hasRoom(q) || isPostedOutage(a.outage, q.Open)) {
		return
	}
	if !seen {
		q.Pending = append(q.Pending, n)
	}
	if q.Seen == nil {
		q.Seen = map[string]int64{}
	}
	q.Seen[key] = until.Add(linger).Unix()
	o.Changed = o.Changed || q.Seen[key] != before
}

func hasRoom(q *wire.WebhookQueue) bool {
	return len(q.Pending) < MaxPending && len(q.Seen)+openWeight*len(q.Open) < MaxSeen
}

// Next is what has to be posted to a webhook now, in order and one at a time. Done follows.
func (o *Outbox) Next(now time.Time, name string) (wire.Notification, bool) {
	q, t := o.queues[name], o.tries[name]
	if q == nil || len(q.Pending) == 0 || t.running || now.Before(t.next) {
		return wire.Notification{}, false
	}
	t.running = true
	o.tries[name] = t
	return q.Pending[0], true
}

// Done takes in whether a notification is settled: confirmed, or refused permanently.
func (o *Outbox) Done(now time.Time, name, id string, settled bool) {
	if !settled {
		backoff := min(max(2*o.tries[name].backoff, time.Second), maxBackoff)
		o.tries[name] = try{next: now.Add(backoff), backoff: backoff}
		return
	}
	delete(o.tries, name)
	if q := o.queues[name]; q != nil {
		q.Pending, o.Changed = slices.DeleteFunc(q.Pending, func(n wire.Notification) bool { return n.ID == id }), true
	}
}

// HasRetriedLong reports whether the pauses between a webhook's tries have reached their maximum,
// which takes ten failures.
func (o *Outbox) HasRetriedLong(name string) bool { return o.tries[name].backoff >= maxBackoff }

// Pause follows Done. It keeps a webhook from getting anything before a time.
func (o *Outbox) Pause(name string, until time.Time) {
	t := o.tries[name]
	if until.After(t.next) {
		t.next = until
		o.tries[name] = t
	}
}
