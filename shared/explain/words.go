package explain

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Words fills in Cause and Said. They follow from the rest of r.
func (r *Request) Words() {
	r.Cause = r.cause()
	r.Said = []Said{}
	r.say("caller", r.Caller)
	fairness := 0 // limits that are asked before the cache
	for fairness < len(r.Limits) && r.Limits[fairness].Name != r.Provider {
		fairness++
	}
	r.sayLimits(r.Limits[:fairness])
	r.say("cache", r.Cache.words(r))
	r.say("chain", r.Chain.words())
	r.sayLimits(r.Limits[fairness:])
	for i := range r.Accounts {
		a := &r.Accounts[i]
		r.say("account "+a.Name, a.words(r))
		for j := range a.Windows {
			r.say("window "+a.Windows[j].Name+" of "+a.Name, a.Windows[j].words(r, ""))
		}
	}
	r.say("queue", r.queue())
	r.say("breaker", r.Breaker.words())
	for _, c := range r.Choices {
		r.say("upstream "+c.By, r.did("was tried: ", "would be tried: ")+c.Text)
	}
	r.say("provider", r.sent())
}

func (r *Request) say(by, text string) {
	if text != "" {
		r.Said = append(r.Said, Said{by, text})
	}
}

func (r *Request) sayLimits(limits []Limit) {
	for i := range limits {
		text := limits[i].words(r, " on this node") // nodes share them
		if limits[i].Name == "per_user" && r.Caller != "" && !r.happened() {
			text += "; assumes a user of the caller " + r.Caller + " (for another caller, add its X-Proxy-Token or address)"
		}
		r.say("limit "+limits[i].Name, text)
	}
}

// happened reports whether r is a request that came, and none that somebody has asked about.
func (r *Request) happened() bool { return r.RequestID != "" }

// did chooses between what a part of the proxy has done and what it would do.
func (r *Request) did(past, would string) string {
	if r.happened() {
		return past
	}
	return would
}

// failures are the causes that lie at the provider, by error type. What its caller was told
// is shorter.
var failures = map[string]string{
	"timeout":            "the provider did not respond in time",
	"connection_refused": "the provider's address refused the connection",
	"connect_failure":    "cannot connect to the provider: its host name does not resolve, or there is no route to it",
	"ssl_error":          "the TLS handshake with the provider failed",
	"connection_broken":  "the provider ended the connection before its response was complete, or the response was not valid HTTP",
}

var standIns = map[string]string{
	"circuit_breaker": "its breaker is open",
	"upstream_error":  "the provider has failed",
	"quota":           "its quota is low",
}

func (r *Request) cause() string {
	namesOwnNetwork := strings.Contains(r.Detail, "proxy.egress_proxy") || strings.Contains(r.Detail, "hosts entry")
	switch failure := failures[r.ErrorType]; {
	case failure != "" && strings.Contains(r.Detail, "unless that is intended"): // A tunnel on loopback can fail too.
		return failure + r.times() + "; " + r.Detail
	case failure != "" && namesOwnNetwork: // The provider may not be at fault.
		return r.Detail
	case failure != "" && r.Attempts > 0 && r.Status != http.StatusInternalServerError:
		return failure + r.times()
	case r.ErrorType == "degraded_cache":
		return r.did("a stored response was served in place of the provider's", "a stored response would be served in place of the provider's") + ", because " + standIns[r.Cache.Degraded]
	case r.ErrorType == "credential_missing":
		return cmp.Or(r.unusable(), r.Detail)
	case r.ErrorType == "client_gone" && r.Attempts == 0 && r.Waited > 0:
		return "the client disconnected while the request waited for its turn; nothing was sent"
	case r.Detail != "":
		return r.Detail
	case r.wouldWaitAtCap():
		return "it would wait up to " + wait(r.Waited/1e3) + " for max_concurrent, and be sent to the provider if its turn comes"
	case r.Status == 0 && r.Waited > 0:
		return "it would wait about " + wait(r.Waited/1e3) + " for quota, and then be sent to the provider"
	case r.Status == 0:
		return "no limit or rule stops it: it would be sent to the provider"
	case r.Cache.Answer == "merged":
		return fmt.Sprintf("the provider returned %d to an identical concurrent request", r.Status)
	case r.Attempts == 1 && len(r.Tries) == 1:
		return fmt.Sprintf("the provider returned %d", r.Status) + r.Tries[0].meaning()
	case r.Attempts > 0:
		return fmt.Sprintf("the provider returned %d", r.Status) + r.times()
	}
	return r.did("it was served from the cache", "it would be served from the cache")
}

// times says how often the provider was asked, if that was more than once.
func (r *Request) times() string {
	if r.Attempts < 2 {
		return ""
	}
	return fmt.Sprintf(", on the last of %d attempts", r.Attempts)
}

// unusable says why no account serves the request; empty if the provider has none.
func (r *Request) unusable() string {
	if len(r.Accounts) == 0 {
		return ""
	}
	var all []string
	for i := range r.Accounts {
		all = append(all, r.Accounts[i].Name+" "+r.Accounts[i].words(r))
	}
	return "no account of the provider can be used: " + strings.Join(all, "; ")
}

// wouldWaitAtCap reports whether Waited is only a bound, because nobody knows when an open request will end.
func (r *Request) wouldWaitAtCap() bool {
	return slices.ContainsFunc(r.Limits, func(l Limit) bool { return l.Name == "max_concurrent" && l.Verdict == Delayed })
}

func (r *Request) queue() string {
	var parts []string
	if r.wouldWaitAtCap() {
		parts = append(parts, "would hold it for up to "+wait(r.Waited/1e3))
	} else if r.Waited > 0 {
		parts = append(parts, r.did("held it for ", "would hold it for about ")+wait(r.Waited/1e3))
	}
	if r.Waiting > 0 {
		parts = append(parts, fmt.Sprintf("%d waiting on this node", r.Waiting))
	}
	return strings.Join(parts, "; ")
}

func (r *Request) sent() string {
	if r.Destination != "" {
		return "would be sent " + r.Destination
	}
	var ends []string
	for i := range r.Tries {
		ends = append(ends, r.Tries[i].words())
	}
	how := ""
	if ends != nil {
		how = ": " + strings.Join(ends, ", then ")
	}
	if r.Hedge != "" {
		how += "; hedge " + r.Hedge
	}
	switch r.Attempts {
	case 0:
		return ""
	case 1:
		return "was sent the request once" + how
	}
	return fmt.Sprintf("was sent the request %d times", r.Attempts) + how
}

var meanings = map[string]string{
	"page":           "an HTML page in place of a result",
	"block_page":     "a firewall's page, which says nothing of the key",
	"internal_error": "an internal error for every call",
	"server_error":   "a server error that is not retried",
	"unavailable":    "pending, or an outage",
}

// meaning is a remark on the status; empty if the status says all.
func (t *Try) meaning() string {
	if text := meanings[t.Meaning]; text != "" {
		return " (" + text + ")"
	}
	return ""
}

func (t *Try) words() string {
	end := strings.ReplaceAll(t.Outcome, "_", " ")
	if t.Status != 0 {
		end = fmt.Sprint("status ", t.Status) + t.meaning()
	}
	if t.NotInPlan {
		end += " (not in the plan of " + t.Account + ")"
	}
	if t.Hedge {
		end = "as a hedge " + end
	}
	return end + " after " + wait(t.Latency/1e3)
}

func (l *Limit) words(r *Request, where string) string {
	text := fmt.Sprintf("%d left%s", l.Left, where)
	if l.Wait > 0 && l.Left == 0 {
		text += ", more in " + wait(l.Wait)
	}
	switch {
	case l.Closed:
		return "is closed for " + wait(l.Wait) + ": the provider has said that it is used up"
	case l.Verdict == Passed:
		return r.did("let it pass; ", "would let it pass; ") + text
	case l.Verdict == Delayed:
		return "would make it wait; " + text
	case l.Verdict == Waived:
		return "would refuse it, but is not enforced; " + text
	case l.Verdict == Refused:
		return r.did("refused it; ", "would refuse it; ") + text
	}
	return text
}

// misses are the reasons of Cache-Status to ask the provider.
var misses = map[string]string{
	"miss":      "had nothing stored for it",
	"vary-miss": "had a response only for other header fields",
	"stale":     "had a response that is too old",
	"request":   "had a response, but the request asks for a new one",
	"partial":   "had no complete response, and a range is requested",
	"method":    "is not used for this method",
	"bypass":    "is not used: it is off for the provider or for such requests",
}

func (c *Cache) words(r *Request) string {
	age := fmt.Sprintf(" a response that was stored %d s ago", c.Age)
	if c.Assembled {
		age = fmt.Sprintf(" a response assembled from items, the oldest stored %d s ago", c.Age)
	}
	switch c.Answer {
	case "":
		return ""
	case "hit", "stale":
		old := ""
		if c.Answer == "stale" {
			old = ", which is not fresh any more"
		}
		return r.did("served", "would serve") + age + old
	case "merged":
		return "merged it with an identical request"
	}
	if c.Why == "method" && r.Chain != nil && r.Chain.Development {
		return "is not used for a development chain"
	}
	if c.NoCache {
		return misses[c.Why] + "; the provider sends Cache-Control: no-cache; to reuse its responses, add no-cache to cache_ignore"
	}
	if c.AddedIDs > 0 {
		return fmt.Sprintf("%s; added %d of the recently wanted ids to the request", misses[c.Why], c.AddedIDs)
	}
	return misses[c.Why]
}

func (a *Account) words(r *Request) string {
	used := r.Account == a.Name && r.Key != ""
	switch {
	case used && r.Units > 0:
		return fmt.Sprintf("%s %g units, with the key %s", r.did("was charged", "would be charged"), r.Units, r.Key)
	case used:
		return r.did("was used", "would be used") + " with the key " + r.Key
	}
	var faults, keys []string
	usable := false
	for _, k := range a.Keys {
		usable = usable || k.State == "ok"
		keys = append(keys, "the key "+k.Name+" "+k.words())
	}
	if a.Paused {
		faults = append(faults, "is paused by an operator")
	}
	if !usable {
		faults = append(faults, "has no key that can be used: "+strings.Join(keys, ", "))
	}
	return cmp.Or(strings.Join(faults, ", and "), "has a key that can be used")
}

func (k Key) words() string {
	switch k.State {
	case "missing":
		return "is missing on this node"
	case "disabled":
		return "is disabled by an operator"
	case "rejected":
		return "was refused by the provider"
	}
	return "can be used"
}

func (b *Breaker) words() string {
	if b.State == "" {
		return ""
	}
	text := "is " + strings.ReplaceAll(b.State, "_", "-")
	switch {
	case b.State == "closed" && b.OpenFor != "" && b.Forced == "":
		// The upstream's breaker did not stop the request, and counts a failing route only once.
		text = "is open for this " + b.OpenFor + " only"
	case b.Failures == 1:
		text += " after 1 failure"
	case b.Failures > 1:
		text += fmt.Sprintf(" after %d failures in a row", b.Failures)
	}
	if b.Forced != "" {
		return text + ", by order of " + b.Forced
	}
	if b.FailingRoute != "" {
		text += "; the route " + b.FailingRoute + " keeps failing"
	}
	if b.OpenFor != "" && b.State != "closed" {
		text += "; the breaker of this " + b.OpenFor + " is open"
	}
	if b.Wait > 0 {
		text += "; the provider is tried again in " + wait(b.Wait)
	}
	return text
}

// wait is a number of seconds as people read it.
func wait(seconds float64) string {
	d := time.Duration(seconds * float64(time.Second))
	switch {
	case d >= time.Minute:
		return d.Round(time.Second).String()
	case d >= time.Second:
		return d.Round(100 * time.Millisecond).String()
	}
	return max(d.Round(time.Millisecond), time.Millisecond).String()
}
