package events

import (
	"reflect"
	"slices"
	"strings"
	"time"
)

// The names of events.
const (
	Breaker         = "breaker"
	ConfigPublished = "config_published"
	ConfigApplied   = "config_applied"
	NodeJoined      = "node_joined"
	NodeLeft        = "node_left"
	NodeRefused     = "node_refused"
	LimitExhausted  = "limit_exhausted"
	QuotaWarning    = "quota_warning"
	AccountClosed   = "account_closed"
	AccountOpened   = "account_opened"
	CachePurged     = "cache_purged"
	StoreDamaged    = "store_damaged"
)

// Kind is what there is to know of the events of one name.
type Kind struct {
	Name    string
	Meaning string
	Data    any // an example of what Publish gets: a struct with a Time
	// Level is how the status page marks it: warn, bad or, when it is empty, not at
	// all. A Breaker is marked by its new state.
	Level string
}

// Kinds are all events that there are. The API's description is made from them, and a
// test compares docs/reference/observability.md with them.
var Kinds = []Kind{
	{Breaker, "a cluster-wide circuit breaker changed state", BreakerData{}, ""},
	{ConfigPublished, "a revision was published", ConfigPublishedData{}, ""},
	{ConfigApplied, "a node applied a revision, or rejected a newer one", ConfigAppliedData{}, ""},
	{NodeJoined, "a node has started or reconnected", NodeData{}, ""},
	{NodeLeft, "a node is gone", NodeData{}, "warn"},
	{NodeRefused, "a process uses the id of another live node", NodeData{}, "warn"},
	{LimitExhausted, "a limit started refusing requests; repeated only after 30 s without a refusal", LimitExhaustedData{}, "warn"},
	{QuotaWarning, "a window has reached the warning level of its plan or budget; once in each period", QuotaWarningData{}, "warn"},
	{AccountClosed, "an account, key or quota window is blocked for a minute or more, because of the provider's response or an operator's command; also a disabled caller or token, as `callers/NAME`", AccountData{}, "warn"},
	{AccountOpened, "an operator re-enabled an account, key, quota window, caller or token", AccountData{}, ""},
	{CachePurged, "an operator purged cached responses", CachePurgedData{}, ""},
	{StoreDamaged, "a corrupt or invalid entry in the NATS store was replaced", StoreDamagedData{}, "bad"},
}

// KindOf is the kind of that name, the zero Kind if there is none.
func KindOf(name string) Kind {
	i := slices.IndexFunc(Kinds, func(k Kind) bool { return k.Name == name })
	if i < 0 {
		return Kind{}
	}
	return Kinds[i]
}

// Fields are the names of the fields of an event's data, which is a JSON object.
func (k Kind) Fields() (names []string) {
	for _, f := range reflect.VisibleFields(reflect.TypeOf(k.Data)) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		names = append(names, name)
	}
	return names
}

// BreakerData is the data of Breaker.
type BreakerData struct {
	Time     time.Time `json:"time"`
	Provider string    `json:"provider"`
	From     string    `json:"from"`
	To       string    `json:"to"`
	Cause    string    `json:"cause,omitempty"`
	Failures int       `json:"failures"`
	Author   string    `json:"author,omitempty"`
	Reason   string    `json:"reason,omitempty"`
}

// ConfigPublishedData is the data of ConfigPublished.
type ConfigPublishedData struct {
	Time     time.Time `json:"time"`
	Revision uint64    `json:"revision"`
	Author   string    `json:"author"`
	Reason   string    `json:"reason"`
}

// ConfigAppliedData is the data of ConfigApplied.
type ConfigAppliedData struct {
	Time     time.Time `json:"time"`
	Node     string    `json:"node"`
	Revision uint64    `json:"revision"`
	Refused  uint64    `json:"refused,omitempty"` // a newer one that the node could not use
	Reason   string    `json:"reason,omitempty"`
}

// NodeData is the data of NodeJoined, NodeLeft and NodeRefused.
type NodeData struct {
	Time        time.Time `json:"time"`
	Node        string    `json:"node"`
	Incarnation string    `json:"incarnation"`
	Address     string    `json:"address,omitempty"`
	Reason      string    `json:"reason,omitempty"`
}

// LimitExhaustedData is the data of LimitExhausted.
type LimitExhaustedData struct {
	Time  time.Time `json:"time"`
	Limit string    `json:"limit"`
}

// QuotaWarningData is the data of QuotaWarning.
type QuotaWarningData struct {
	Time time.Time `json:"time"`
	// A budget has Caller and Provider in place of Account.
	Caller   string `json:"caller,omitempty"`
	Provider string `json:"provider,omitempty"`
	Account  string `json:"account"` // its name in the cluster
	Window   string `json:"window"`
	Used     string `json:"used"` // "80%"
}

// AccountData is the data of AccountClosed and AccountOpened.
type AccountData struct {
	Time   time.Time `json:"time"`
	Name   string    `json:"name"`             // account/ACCOUNT, key/ACCOUNT/KEY or window/ACCOUNT/WINDOW
	Until  time.Time `json:"until,omitzero"`   // zero = until an operator opens it
	Author string    `json:"author,omitempty"` // empty = the provider
	Reason string    `json:"reason,omitempty"`
}

// CachePurgedData is the data of CachePurged. Prefix and Exact are without a query.
type CachePurgedData struct {
	Time     time.Time `json:"time"`
	ID       string    `json:"id"`
	Provider string    `json:"provider,omitempty"`
	Prefix   string    `json:"prefix,omitempty"`
	Exact    string    `json:"exact,omitempty"`
	Author   string    `json:"author"`
	Reason   string    `json:"reason,omitempty"`
}

// StoreDamagedData is the data of StoreDamaged.
type StoreDamagedData struct {
	Time    time.Time `json:"time"`
	Bucket  string    `json:"bucket"`
	Key     string    `json:"key"`
	Problem string    `json:"problem"`
	Instead string    `json:"used_instead"`
}
