package wire

// Usage is what callers have used of an account by one rule of its plan: in a report since
// the start of the node, in a Day in all.
type Usage struct {
	Provider string `json:"p"`
	Account  string `json:"a"` // as in config.ResolvedAccount.Name
	Plan     string `json:"plan"`
	Rule     int    `json:"r"` // its index in the plan's costs, NoRule or PushedRule
	Amounts
	// Name is that of the rule, by config.Plan.RuleNames; empty for none, and from older releases.
	Name string `json:"name,omitempty"`
	// Caller is set in the lists of callers only, whose rows have no rule.
	Caller string `json:"caller,omitempty"`
	// Series numbers a caller's row in reports. Its amounts start at zero, and it ends when the
	// caller is idle.
	Series uint64 `json:"series,omitempty"`
	// Method is set in the lists of methods only, whose rows have nothing but Charged. It is that of a
	// JSON-RPC call, or the shape of a path.
	Method string `json:"method,omitempty"`
}

// The values of Usage.Rule that no cost rule can have, because a plan has at most 100.
const (
	NoRule     = 100
	PushedRule = 101 // Earlier releases used the index after the plan's last rule, so readers go by the name.
)

const (
	// OtherCallers stands for the callers that a bounded list has no room for.
	OtherCallers = "(other)"
	// ProxyCaller has the requests that a node sends for itself. No caller's name has brackets.
	ProxyCaller = "(proxy)"
	// RequestUnit is the unit of a provider without a plan, whose rows have an empty Plan.
	RequestUnit = "requests"
)

// Amounts are requests, and thousandths of a unit in the longest window.
type Amounts struct {
	Requests int64 `json:"n,omitempty"`
	Charged  int64 `json:"c,omitempty"`
	Refused  int64 `json:"d,omitempty"` // what requests would have cost that a window or per_user refused
	Saved    int64 `json:"s,omitempty"` // what they would have cost if the provider had been asked
	Unpriced int64 `json:"u,omitempty"` // the requests that were sent under an unpriced rule
	// MoreCalls are the JSON-RPC calls beyond Requests. A batch is one request, under the rule of its first call.
	// Releases up to 0.13.0 do not count them.
	MoreCalls int64 `json:"m,omitempty"`
}

// Day is what was used on a day (UTC), at its date in DaysBucket. Keep the order of its fields: a query
// decodes only the first ones.
type Day struct {
	Head
	Epoch uint64  `json:"epoch"` // of the leader that wrote it
	Usage []Usage `json:"usage"`
	// Counted is what each process of a node had reported in all by then, by incarnation:
	// the next leader goes on from there. It is left out where it is long.
	Counted map[string][]Usage `json:"counted,omitempty"`
	// Callers is the part that named callers have in Usage; the rest is anonymous.
	Callers []Usage `json:"callers,omitempty"`
	// CountedCallers is Counted for Callers.
	CountedCallers map[string][]Usage `json:"counted_callers,omitempty"`
	// Methods is the part that named methods have in the catch-all rules of Usage.
	Methods []Usage `json:"methods,omitempty"`
}

// Plus is both together.
func (a Amounts) Plus(b Amounts) Amounts {
	return Amounts{a.Requests + b.Requests, a.Charged + b.Charged, a.Refused + b.Refused, a.Saved + b.Saved, a.Unpriced + b.Unpriced, a.MoreCalls + b.MoreCalls}
}

// Beyond is what is more than in b, and nothing that is less.
func (a Amounts) Beyond(b Amounts) Amounts {
	return Amounts{
		max(a.Requests-b.Requests, 0), max(a.Charged-b.Charged, 0), max(a.Refused-b.Refused, 0), max(a.Saved-b.Saved, 0),
		max(a.Unpriced-b.Unpriced, 0), max(a.MoreCalls-b.MoreCalls, 0),
	}
}
