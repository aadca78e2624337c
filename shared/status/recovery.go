package status

import (
	"slices"
	"time"
)

const (
	// recoverySpan is how long after the last failure of a cause a success of the upstream ends it.
	recoverySpan = time.Minute
	// minServed is how many requests of the long span must have been served. Fewer may be luck.
	minServed = 5
)

// pastTexts has the causes that belong to an outage, in the past tense.
var pastTexts = map[string]string{
	"provider_error":  "The provider responded with errors",
	"timeout":         "The provider did not respond in time",
	"connection":      "The connection to the provider failed",
	"circuit_breaker": descriptions["circuit_breaker"].Text,
}

// dropEndedOutages removes the failures from which providers have recovered. A caller keeps them until
// it is served again, because only its own requests may be failing.
func dropEndedOutages(all map[subject]*evidence) {
	ended := map[*unserved]bool{}
	for s, e := range all {
		if s.kind != ofProvider || e.servedInLongSpan() < minServed {
			continue
		}
		lastOfCause := map[string]int64{}
		for _, u := range e.unserved { // The newest comes first.
			lastOfCause[u.Cause] = max(lastOfCause[u.Cause], u.last)
			ended[u] = pastTexts[u.Cause] != "" && e.successAt-lastOfCause[u.Cause] >= recoverySpan.Microseconds()
		}
	}
	for _, e := range all {
		e.unserved = slices.DeleteFunc(e.unserved, func(u *unserved) bool { return ended[u] && u.last < e.successAt })
	}
}

func (e *evidence) servedInLongSpan() int64 {
	served := e.requests.Long
	for _, u := range e.unserved {
		served -= u.Count.Long
	}
	return served
}

// textAt describes the cause, in the past tense if it is an outage that may have ended.
func (a *Attention) textAt(now time.Time) string {
	past := pastTexts[a.Cause]
	if past != "" && !a.LastAt.IsZero() && now.Sub(a.LastAt) >= recoverySpan {
		return past
	}
	return Describe(a.Cause).Text
}
