package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"time"
)

// RateLimit holds the limits of the whole cluster; nil means unlimited.
type RateLimit struct {
	Global      *Limit            `json:"global,omitempty"`
	PerIP       *IPLimit          `json:"per_ip,omitempty"`
	PerProvider map[string]*Limit `json:"per_provider,omitempty"`
}

// What a node does with its share of a limit once it cannot hear the leader.
const (
	DisconnectShare  = "share"  // goes on at the share for Hold, then refuses
	DisconnectClosed = "closed" // refuses after 2 s, whatever Hold says
	DisconnectOpen   = "open"   // goes on at the share without end; may over-admit
)

// Limit is a token bucket.
type Limit struct {
	// Rate is required in a limit; 0 refuses everything.
	Rate Rate `json:"rate"`
	// Burst is the bucket's depth in requests; absent: the rate of one second,
	// rounded up, at least 1.
	Burst        int64  `json:"burst" range:"1..1000000000"`
	OnDisconnect string `json:"on_disconnect" oneof:"share closed open"`
	// Hold is how long a share outlives the last word from the leader. Raising it
	// rides out longer outages and makes a silent node's share idle for longer.
	Hold Duration `json:"hold" range:"1ms..24h"`
	// Enforce false only counts and logs what the limit would refuse; nil = true.
	Enforce *bool `json:"enforce,omitempty"`
}

// IPLimit is a Limit for each client address.
type IPLimit struct {
	Limit
	// IPv6Prefix is how many leading bits of an IPv6 address make one client.
	IPv6Prefix int `json:"ipv6_prefix" range:"1..128"`
	// MaxWait is how long a request may wait for its address's turn; 0 = it is refused at once.
	MaxWait Duration `json:"max_wait,omitempty" range:"0s..5m"`
}

const (
	defaultHold       = Duration(10 * time.Minute)
	defaultIPv6Prefix = 64
)

func defaultLimit() Limit { return Limit{OnDisconnect: DisconnectShare, Hold: defaultHold} }

func limit(rate uint64, burst int64) *Limit {
	l := defaultLimit()
	l.Rate, l.Burst = Rate{mantissa: rate}, burst
	return &l
}

// GlobalLimit names the limit of all requests together.
const GlobalLimit = "global"

// ProviderLimit names the limit of one provider.
func ProviderLimit(provider string) string { return perProvider + "/" + provider }

const perProvider = "per_provider"

// SharedLimit is a limit that all nodes keep together, out of one quota.
type SharedLimit struct {
	// Name is that of messages, of paths of the API and of metrics: GlobalLimit, or
	// Scope and Of as in ProviderLimit.
	Name  string
	Scope string // where rate_limit has it: global or per_provider
	Of    string // whose limit it is: a provider; empty for the global limit
	Limit *Limit // never nil
}

// Path is where the document has the limit.
func (l SharedLimit) Path() string {
	if l.Of != "" {
		return child("rate_limit."+l.Scope, l.Of)
	}
	return "rate_limit." + l.Scope
}

// Shared are the limits that all nodes keep together: the global one, then those of
// the providers by name. A limit that is not set is left out. This is the one list
// of such limits; a new kind is a new row.
func (l *RateLimit) Shared() []SharedLimit {
	var all []SharedLimit
	if l.Global != nil {
		all = append(all, SharedLimit{Name: GlobalLimit, Scope: GlobalLimit, Limit: l.Global})
	}
	all = appendTable(all, perProvider, l.PerProvider)
	return all
}

// appendTable appends a limit for each name of a table of the document.
func appendTable(all []SharedLimit, scope string, table map[string]*Limit) []SharedLimit {
	for _, of := range sortedKeys(table) {
		if limit := table[of]; limit != nil {
			all = append(all, SharedLimit{Name: scope + "/" + of, Scope: scope, Of: of, Limit: limit})
		}
	}
	return all
}

// CanonicalLimits reads of a document in its canonical form what Shared and Windows need,
// and nothing else: a leader begins with the whole history, for which Parse would take
// seconds.
func CanonicalLimits(canonical []byte) (*Document, error) {
	var text struct {
		RateLimit json.RawMessage `json:"rate_limit"`
	}
	if err := json.Unmarshal(canonical, &text); err != nil {
		return nil, err
	}
	if text.RateLimit == nil {
		return nil, errors.New("the configuration is not in canonical form")
	}
	doc := new(Document)
	err := decodeStored(text.RateLimit, "rate_limit", &doc.RateLimit)
	if err == nil && bytes.Contains(canonical, []byte(`"plan":"`)) {
		err = doc.canonicalPlans(canonical)
	}
	if err == nil && bytes.Contains(canonical, []byte(`"budgets":`)) {
		err = doc.canonicalBudgets(canonical)
	}
	return doc, err
}

// canonicalPlans reads whose quotas the providers use, and how those count.
func (d *Document) canonicalPlans(canonical []byte) error {
	var text struct {
		Plans     json.RawMessage            `json:"plans"`
		Accounts  json.RawMessage            `json:"accounts"`
		Providers map[string]json.RawMessage `json:"providers"`
	}
	if err := json.Unmarshal(canonical, &text); err != nil {
		return err
	}
	if text.Plans != nil {
		if err := decodeStored(text.Plans, "plans", &d.Plans); err != nil {
			return err
		}
	}
	if text.Accounts != nil {
		if err := decodeStored(text.Accounts, "accounts", &d.Accounts); err != nil {
			return err
		}
	}
	d.Providers = make(map[string]Provider)
	for name, provider := range text.Providers {
		var part struct {
			Plan     string          `json:"plan"`
			Accounts json.RawMessage `json:"accounts"`
		}
		if err := json.Unmarshal(provider, &part); err != nil {
			return err
		}
		p := Provider{Plan: part.Plan}
		if part.Accounts != nil {
			if err := decodeStored(part.Accounts, "providers."+name+".accounts", &p.Accounts); err != nil {
				return err
			}
		}
		d.Providers[name] = p
	}
	return nil
}

// limits checks whether the limits fit the rest of the document.
func (r *report) limits(doc *Document) {
	r.limitRates(doc)
	r.limitTargets(doc)
	r.unlimited(doc)
}

// limitRates wants a rate in every limit that is given: a limit without one is
// more likely a slip than a wish for no limit.
func (r *report) limitRates(doc *Document) {
	for _, path := range sortedKeys(doc.limits()) {
		if rate := child(path, "rate"); r.given(path) && !r.given(rate) {
			r.refuse(rate, "is missing", "set the rate, or remove the whole limit for unlimited")
		}
	}
}

// maxSuggested is after how many problems suggestions, which compare a name with
// those of all providers, would cost more than they help.
const maxSuggested = 100

func (r *report) limitTargets(doc *Document) {
	providers := doc.providerNames()
	for _, name := range sortedKeys(doc.RateLimit.PerProvider) {
		if _, exists := doc.Providers[name]; exists {
			continue
		}
		remedy := "add the provider or remove the limit"
		if len(r.problems) < maxSuggested {
			if similar := Nearest(name, providers); similar != "" {
				remedy = "did you mean " + child("", similar) + "?"
			}
		}
		r.refuse(child("rate_limit.per_provider", name), "there is no such provider", remedy)
	}
}

func (r *report) unlimited(doc *Document) {
	warn := func(path string, limited bool) {
		if !limited {
			r.warn(path, "no rate limit is set", "set a rate and a burst")
		}
	}
	warn("rate_limit.global", doc.RateLimit.Global != nil)
	warn("rate_limit.per_ip", doc.RateLimit.PerIP != nil)
	for _, name := range doc.providerNames() {
		p := doc.Providers[name]
		planned := p.Plan != "" || p.Accounts != nil // its windows are limits
		warn(child("rate_limit.per_provider", name), doc.RateLimit.PerProvider[name] != nil || planned || p.MaxConcurrent > 0)
	}
}
