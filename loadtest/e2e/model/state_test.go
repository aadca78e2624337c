//go:build linux

package model

import (
	"fmt"
	"strings"
	"time"

	"apiproxy.internal/shared/config"
)

// The providers. Each is judged for something else.
const (
	keyed   = "keyed"   // pauses and disabled keys; it has no period, so it works without a leader
	metered = "metered" // a large total that must stay exact, and a thin window
	capped  = "capped"  // a small total that the load uses up
	rated   = "rated"   // a rate limit that the load exceeds
)

// providers are those that get load.
func providers() []string { return []string{keyed, metered, capped, rated} }

// budgets are the totals that the load uses up.
func budgets() []string { return []string{capped, job} }

// periods are all totals.
func periods() []string { return append(budgets(), metered) }

// keys are the variables of the secrets: A and B of keyed's first account, C of its second.
var keys = []string{"A", "B", "C", "METERED", "CAPPED", "RATED"}

// app sends the load. The guests call keyed only, and one of them is disabled at a time.
const app = "app"

// job calls keyed only, and uses up its budget there.
const job = "job"

var guests = []string{"x", "y"}

// tokenOf is the token of a caller. That of x is in the nodes' environment, the others are hashed.
func tokenOf(caller string) string {
	return config.TokenPrefix + strings.Repeat(strings.ToUpper(caller), config.TokenLength)[:config.TokenLength-len(config.TokenPrefix)]
}

const (
	secretPrefix = "secret-of-key-"
	ratedBurst   = 24
)

// settings is what operators edit.
type settings struct {
	rate   int // of rated, per second
	budget int // of capped and of job, per month; never lowered
	// lostAfter is set only while no node is frozen, because such a node may then exceed a limit.
	lostAfter time.Duration
	// How often each kind of name has changed.
	providers, accounts, windows, callers int
}

func (s settings) provider(name string) string { return fmt.Sprint(name, s.providers) }
func (s settings) caller(name string) string   { return fmt.Sprint(name, s.callers) }
func (s settings) account() string             { return fmt.Sprint("main", s.accounts) }
func (s settings) month() string               { return fmt.Sprint("month", s.windows) }

// renewalDay is far from today, so that no period ends during a run.
var renewalDay = (time.Now().UTC().Day()+13)%28 + 1

// document is the configuration.
func (s settings) document(upstream string) string {
	cluster := ""
	if s.lostAfter > 0 {
		cluster = fmt.Sprintf("cluster: {lost_after: %v}", s.lostAfter)
	}
	return strings.NewReplacer(
		"$LOST_AFTER", cluster,
		"$RATE", fmt.Sprint(s.rate), "$BURST", fmt.Sprint(ratedBurst), "$BUDGET", fmt.Sprint(s.budget),
		"$N", s.provider(""), "$MAIN", s.account(), "$MONTH", s.month(), "$DAY", fmt.Sprint(renewalDay),
		"$UPSTREAM", fmt.Sprintf("upstream: %q, retry: {times: 0}", upstream+"/coingecko"),
		"$C", s.caller(""), "$APP", config.HashedToken("", tokenOf(app)).SHA256, "$Y", config.HashedToken("", tokenOf("y")).SHA256,
		"$JOB", config.HashedToken("", tokenOf(job)).SHA256,
		"$AUTH", "type: header, header: "+keyHeader,
	).Replace(rateLimit + plans + withPlans + callers)
}

// The parts of the configuration.
const (
	rateLimit = `
rate_limit: {per_provider: {rated: {rate: $RATE, burst: $BURST}}}
$LOST_AFTER`
	callers = `
proxy: {unknown_callers: refuse}
callers:
  app$C: {tokens: [{sha256: "$APP"}]}
  x$C: {tokens: [{value_env: GUEST}], providers: [keyed$N]}
  y$C: {tokens: [{sha256: "$Y"}], providers: [keyed$N]}
  job$C: {tokens: [{sha256: "$JOB"}], budgets: {keyed$N: {$MONTH: {limit: $BUDGET, per: month}}}}`
	plans = `
plans:
  wide: {windows: {second: {limit: 1000, per: 1s, shape: bucket}}}
  large: {windows: {$MONTH: {limit: 1M, per: month}, second: {limit: 10, per: 1s, shape: rolling}}}
  small: {windows: {$MONTH: {limit: $BUDGET, per: month}}}`
	withPlans = `
providers:
  keyed$N: {prefix: /keyed/, $UPSTREAM, auth: {$AUTH}, plan: wide, order: [$MAIN, spare], accounts: {
    $MAIN: {renews: {day: $DAY}, keys: [{name: a, value_env: A}, {name: b, value_env: B}]}, spare: {keys: [{name: c, value_env: C}]}}}
  metered$N: {prefix: /metered/, $UPSTREAM, auth: {$AUTH}, plan: large, accounts: {$MAIN: {renews: {day: $DAY}, keys: [{value_env: METERED}]}}}
  capped$N: {prefix: /capped/, $UPSTREAM, auth: {$AUTH}, plan: small, accounts: {$MAIN: {renews: {day: $DAY}, keys: [{value_env: CAPPED}]}}}
  rated: {prefix: /rated/, $UPSTREAM, auth: {$AUTH, value_env: RATED}}`
)

// state is everything that the API has acknowledged.
type state struct {
	settings
	paused   bool   // keyed's first account
	disabled string // key A or B; empty = none
	barred   string // the disabled guest; empty = none
}

// usable reports whether a key may be sent, or a guest served.
func (s state) usable(key string) bool {
	return key != s.disabled && key != s.barred && !(s.paused && (key == "A" || key == "B"))
}
