package usage

import (
	"cmp"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/config/calendar"
	"apiproxy.internal/shared/wire"
)

// The ways to sum up usage.
const (
	ByDay      = "day"
	ByProvider = "provider"
	ByAccount  = "account"
	ByCost     = "cost"
	ByCaller   = "caller"
)

// Row is a sum. Amounts are in units of the longest window of the accounts.
type Row struct {
	Key      string       `json:"key" doc:"The grouping key: a date, provider, account or caller. The caller (proxy) has the proxy's own requests. With by=cost, the plan and the current index of its cost rule, such as alchemy-free/3; alchemy-free/removed/RULE for a removed rule; or alchemy-free/none for requests that matched no rule or were refused before pricing."`
	Provider string       `json:"provider,omitempty" doc:"The provider, when grouped by day or caller. Each day or caller has one row per provider."`
	Requests int64        `json:"requests" doc:"Requests from callers, regardless of outcome. A JSON-RPC batch counts as one request."`
	Charged  config.Units `json:"charged" doc:"Units that the provider has charged."`
	Refused  config.Units `json:"refused" doc:"The cost of requests refused because a quota window was exhausted or blocked, or by per_user. For a provider without a plan, the number of all requests that the proxy refused."`
	Saved    config.Units `json:"saved" doc:"Quota units saved by cache hits and request coalescing."`
	Unpriced int64        `json:"unpriced,omitempty" doc:"How many of the requests were sent under an unpriced rule. Their cost is not included in charged."`
	Rule     string       `json:"rule,omitempty" doc:"When grouped by cost: what the rule matches, such as eth_call."`
	Calls    int64        `json:"calls,omitempty" doc:"When grouped by cost: the JSON-RPC calls and other requests under the rule. Each call of a batch counts."`
	Unit     string       `json:"unit" doc:"The unit of charged, refused and saved. A key has a row for each unit and currency."`
	Money    *Money       `json:"money,omitempty" doc:"The amounts in the plan's currency; absent if the plan has no price."`
}

// Money is what units are worth at the present prices.
type Money struct {
	Currency string   `json:"currency"`
	Spent    float64  `json:"spent"`
	Saved    float64  `json:"saved"`
	Forecast *float64 `json:"forecast,omitempty" doc:"The forecast for the current month (UTC), based on usage yesterday and today. Absent with by=day, or if the date range excludes today."`
}

// Query asks for the days From to To, both included.
type Query struct {
	By, From, To string
	// Provider and Caller leave out the usage of others, unless they are empty.
	Provider, Caller string
	Now              time.Time
}

func (q Query) forecasts() bool {
	return q.By != ByDay && q.From <= Date(q.Now) && Date(q.Now) <= q.To
}

// includesPlanless reports whether providers without a plan count. They have no accounts or cost rules.
func (q Query) includesPlanless() bool {
	return q.By == ByProvider || q.By == ByCaller || q.By == ByDay && q.Provider+q.Caller != ""
}

// NeedsCallers reports whether the Sums use the callers' rows of a day.
func (q Query) NeedsCallers() bool { return q.By == ByCaller || q.Caller != "" }

// Needs reports whether a day has to be added to the Sums. For the days of Earlier, their Total will do.
func (q Query) Needs(date string) bool {
	return (date >= q.From && date <= q.To) || (q.forecasts() && date >= q.yesterday())
}

// Earlier returns the range of days of which the forecast needs only the total. It includes from and
// excludes until, and is empty if no plan has a price.
func (q Query) Earlier(doc *config.Document) (from, until string) {
	for _, plan := range doc.Plans {
		if plan.Price != nil && q.forecasts() {
			return Date(calendar.Rule{}.Period(q.Now).Begin), min(q.From, q.yesterday())
		}
	}
	return "", ""
}

func (q Query) yesterday() string { return Date(q.Now.UTC().AddDate(0, 0, -1)) }

// Total adds up days.
type Total struct{ rows, callers map[row]wire.Amounts }

// NewTotal returns the total of no days.
func NewTotal() Total { return Total{map[row]wire.Amounts{}, map[row]wire.Amounts{}} }

// Add adds a day.
func (t Total) Add(_ string, d wire.Day) {
	addRows(t.rows, d.Usage)
	addRows(t.callers, byCaller(d))
}

// Day returns the total as one day.
func (t Total) Day() wire.Day { return wire.Day{Usage: list(t.rows), Callers: list(t.callers)} }

// pace is by how much to multiply the use of yesterday and today to get that from now to end.
func pace(usedYesterday bool, now, end time.Time) (factor float64, since string) {
	begin := now.UTC().Truncate(24 * time.Hour)
	if usedYesterday {
		begin = begin.AddDate(0, 0, -1)
	}
	return float64(end.Sub(now)) / float64(max(now.Sub(begin), time.Hour)), Date(begin)
}

// terms are the unit of a plan, and its price or nil.
func terms(doc *config.Document, plan string) (string, *config.Price) {
	if p := doc.Plans[plan]; p != nil {
		return p.Unit, p.Price
	}
	if plan == "" {
		return wire.RequestUnit, nil
	}
	return plan + " units", nil // the plan is gone, and only equals itself
}

type group struct {
	name           string
	provider       string
	rule           int
	ruleName       string
	unit, currency string
}

// sum is what a group has of one plan.
type sum struct {
	price         *config.Price
	asked         wire.Amounts
	month, lately int64 // charged
}

// Sums computes the response to a query day by day, so that a long range is never in memory at once.
type Sums struct {
	query         Query
	doc           *config.Document
	rules         Rules
	groups        map[group][]sum
	usedYesterday bool
}

// NewSums returns the sums of no days.
func NewSums(q Query, doc *config.Document) *Sums {
	return &Sums{query: q, doc: doc, rules: RulesOf(doc), groups: map[group][]sum{}}
}

// Add adds a day. The order of days does not matter.
func (t *Sums) Add(date string, d wire.Day) {
	q, sums, yesterday := t.query, t.groups, t.query.yesterday()
	t.usedYesterday = t.usedYesterday || (date == yesterday && len(d.Usage) > 0)
	all, asked, thisMonth := d.Usage, date >= q.From && date <= q.To, date >= Date(calendar.Rule{}.Period(q.Now).Begin)
	if q.NeedsCallers() {
		all = byCaller(d)
	}
	for _, u := range all {
		if u.Plan == "" && !q.includesPlanless() {
			continue
		}
		if (q.Provider != "" && u.Provider != q.Provider) || (q.Caller != "" && u.Caller != q.Caller) {
			continue
		}
		g, price := groupOf(q.By, date, u, t.rules, t.doc)
		parts := sums[g]
		i := slices.IndexFunc(parts, func(s sum) bool { return s.price == price })
		if i < 0 {
			i, parts = len(parts), append(parts, sum{price: price})
			sums[g] = parts
		}
		s := &parts[i]
		if asked {
			s.asked = s.asked.Plus(u.Amounts)
		}
		if thisMonth {
			s.month += u.Charged
		}
		if date >= yesterday {
			s.lately += u.Charged
		}
	}
}

// Rows returns the response.
func (t *Sums) Rows() []Row {
	q, sums := t.query, t.groups
	factor, _ := pace(t.usedYesterday, q.Now, calendar.Rule{}.Period(q.Now).End)
	rows := make([]Row, 0, len(sums))
	for _, g := range slices.SortedFunc(maps.Keys(sums), func(a, b group) int {
		return cmp.Or(cmp.Compare(a.name, b.name), a.rule-b.rule, cmp.Compare(a.ruleName, b.ruleName), cmp.Compare(a.unit, b.unit), cmp.Compare(a.currency, b.currency), cmp.Compare(a.provider, b.provider))
	}) {
		if r := g.row(q, sums[g], factor); r.Requests > 0 || r.Charged > 0 || r.Refused > 0 || r.Saved > 0 || r.Unpriced > 0 || r.Calls > 0 {
			rows = append(rows, r)
		}
	}
	return rows
}

func groupOf(by, date string, u wire.Usage, rules Rules, doc *config.Document) (g group, price *config.Price) {
	switch by {
	case ByDay:
		g.name, g.provider = date, u.Provider
	case ByProvider:
		g.name = u.Provider
	case ByAccount:
		g.name = u.Account
	case ByCaller:
		g.name, g.provider = u.Caller, u.Provider
	case ByCost:
		g.name, g.rule, g.ruleName = u.Plan, rules.index(u), rules.name(u)
	}
	if g.unit, price = terms(doc, u.Plan); price != nil {
		g.currency = price.Currency
	}
	return g, price
}

func (g group) row(q Query, sums []sum, factor float64) Row {
	var all wire.Amounts
	var spent, saved, forecast big.Rat
	for _, s := range sums {
		price := s.price
		if all = all.Plus(s.asked); price != nil {
			spent.Add(&spent, price.Of(config.Units(s.asked.Charged)))
			saved.Add(&saved, price.Of(config.Units(s.asked.Saved)))
			forecast.Add(&forecast, price.Of(config.Units(s.month+int64(float64(s.lately)*factor))))
		}
	}
	r := Row{Key: g.name, Provider: g.provider, Requests: all.Requests, Charged: config.Units(all.Charged), Refused: config.Units(all.Refused), Saved: config.Units(all.Saved), Unpriced: all.Unpriced, Rule: g.ruleName, Unit: g.unit}
	if q.By == ByCost {
		r.Calls = all.Requests + all.MoreCalls
	}
	switch {
	case q.By != ByCost:
	case g.rule == unmatched:
		r.Key += "/none"
	case g.rule == removed:
		r.Key += "/removed/" + g.ruleName
	default:
		r.Key += "/" + strconv.Itoa(g.rule)
	}
	if g.currency != "" {
		r.Money = &Money{Currency: g.currency, Spent: rounded(&spent, 9), Saved: rounded(&saved, 9)}
		if expected := rounded(&forecast, 6); q.forecasts() {
			r.Money.Forecast = &expected
		}
	}
	return r
}

func rounded(x *big.Rat, decimals int) float64 {
	f, _ := strconv.ParseFloat(x.FloatString(decimals), 64) // it is a number
	return f
}
