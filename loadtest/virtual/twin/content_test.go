package twin

import (
	"net/http"
	"regexp"
	"slices"
	"time"

	"apiproxy.internal/loadtest/internal/timeline"
)

// stateCall matches a call for state up to its block parameter, and then that parameter.
var stateCall = regexp.MustCompile(`^((?:eth_call|eth_getBalance)\[(?:\{[^}]*\}|"[^"]*"),).*`)

// checkContent demands that each result, and each member of a page, is one that the provider had
// sent for that very call or page by then, and that a response contains nothing else. A call for
// the latest state may have been sent with a block in place of that tag; checkOld judges the block.
func (j *judge) checkContent() {
	firstSent := map[timeline.Content]time.Duration{}
	for _, c := range j.charges {
		for _, content := range c.Contents() {
			content.Of = stateCall.ReplaceAllString(content.Of, `${1}"latest"]`)
			if at, known := firstSent[content]; c.Status == http.StatusOK && (!known || c.End < at) {
				firstSent[content] = c.End
			}
		}
	}
	for _, a := range slices.Concat(j.attempts...) {
		if a.surplus != nil {
			j.add(finding{name: "content/surplus", attempt: a}, "it also has %.80q", a.surplus)
		}
		for k, o := range a.parts {
			if at, known := firstSent[o.content]; o.content.Of != "" && (!known || at > a.end) {
				j.add(finding{name: "content/not-from-provider", attempt: a}, "part %d, %.120s", k, o.content.Of)
			}
		}
	}
}

// checkWrites demands that the provider executes a write at most once for each attempt of its caller.
func (j *judge) checkWrites() {
	executions := map[string][]string{} // It has the ids of the attempts, by call.
	for _, c := range j.charges {
		for _, content := range c.Contents() {
			executions[content.Of] = append(executions[content.Of], c.ID)
		}
	}
	for i, op := range j.operations {
		for _, p := range op.parts {
			if !p.isWrite() {
				continue
			}
			ids := executions[p.Target]
			distinct := slices.Compact(slices.Sorted(slices.Values(ids)))
			if len(ids) > min(len(distinct), len(j.attempts[i])) {
				j.add(finding{name: "write/repeated", attempt: j.last(i)}, "it was executed for %q", ids)
			}
		}
	}
}
