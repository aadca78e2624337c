package twin

import (
	"net/http"
	"slices"
	"strings"
	"time"
)

// exception is a fault that the product still has. It must be as narrow as its cause, so that it
// hides no other fault. The correction deletes it.
type exception struct {
	cause    string
	findings []string // They are prefixes of the names that it can explain.
	applies  func(j *judge, f finding) bool
}

var exceptions = []exception{
	{
		cause:    "a served request clears the errors before it",
		findings: []string{"status/forgets-errors"},
		applies: func(j *judge, f finding) bool {
			_, errors := j.ended(f.at-recentSpan, f.at)
			return j.servedAfter(errors, f.at)
		},
	},
	{
		cause:    "a cache hit or a degraded response clears the provider's failures",
		findings: []string{"status/hides-outage"},
		applies: func(j *judge, f finding) bool {
			_, errors := j.ended(0, f.at)
			return j.servedAfter(errors, f.at)
		},
	},
	{
		cause:    "a period is not called spent while units of a killed node are unaccounted",
		findings: []string{"status/not-spent"},
		applies:  func(j *judge, f finding) bool { return j.wasDown(0, f.at) },
	},
}

// servedAfter reports that a caller got a 200 by some time, and that at most two errors followed it.
func (j *judge) servedAfter(errors []*attempt, by time.Duration) bool {
	all, _ := j.ended(0, by)
	return slices.ContainsFunc(all, func(a *attempt) bool {
		later := 0
		for _, e := range errors {
			if e.end > a.end && e.end <= by-reportDelay {
				later++
			}
		}
		return a.status == http.StatusOK && later <= 2
	})
}

func (j *judge) markExceptions() {
	for i, f := range j.findings {
		for _, e := range exceptions {
			named := slices.ContainsFunc(e.findings, func(prefix string) bool { return strings.HasPrefix(f.name, prefix) })
			if named && e.applies(j, f) {
				j.findings[i].exception = e.cause
				break
			}
		}
	}
}
