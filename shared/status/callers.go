package status

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// Caller is a service that uses the proxy. Its budgets are in Document.Budgets.
type Caller struct {
	Name      string   `json:"name"`
	Disabled  bool     `json:"disabled,omitempty" doc:"Disabled by an operator."`
	Escapable bool     `json:"escapable,omitempty" doc:"The caller can escape its budgets and rules by omitting its token, and the configuration does not say that this is wanted."`
	Outcomes  Outcomes `json:"outcomes_per_second,omitzero" doc:"Requests per second by outcome; absent if no node has reported requests of this caller."`

	AttentionCause  string `json:"attention_cause,omitempty" doc:"Why many recent requests of the caller were not served."`
	UnresolvedCause string `json:"unresolved_cause,omitempty" doc:"Why the caller's most recent requests were not served."`
}

// UnservedRequest is a request that was refused, rejected or has failed.
type UnservedRequest struct {
	Time      time.Time `json:"time"`
	RequestID string    `json:"request_id"`
	Caller    string    `json:"caller,omitempty"`
	Provider  string    `json:"provider"`
	Class     string    `json:"class"`
	Cause     string    `json:"cause"`
	Status    int       `json:"status"`
}

// describeCallers lists the callers by name. partial says that a node has left some out.
func describeCallers(c Cluster, nodes []*wire.Stats) (all []Caller, partial bool) {
	if !c.Document.HasCallers() {
		return nil, false
	}
	sums := map[string]*Outcomes{}
	for name := range c.Document.Callers {
		sums[name] = new(Outcomes)
	}
	if c.Document.Proxy.UnknownCallers != config.UnknownRefuse {
		sums[config.Anonymous] = new(Outcomes)
	}
	for _, n := range nodes {
		if n.Outcomes == nil {
			partial = true
			continue
		}
		partial = partial || n.Outcomes.MoreCallers
		for _, said := range n.Outcomes.Callers {
			o := sums[said.Name]
			if o == nil {
				continue
			}
			o.Served += said.Served
			o.Refused += said.Refused
			o.Rejected += said.Rejected
			o.Failed += said.Failed
			if said.Main != nil {
				o.addCause(*said.Main)
			}
		}
	}
	escapable := c.Document.EscapableCallers()
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		_, disabled := c.Closed[wire.CallerClosure(name)]
		sums[name].finish()
		_, isEscapable := slices.BinarySearch(escapable, name)
		all = append(all, Caller{Name: name, Disabled: disabled, Escapable: isEscapable, Outcomes: *sums[name]})
	}
	return all, partial
}

func (f *finder) findEscapableCallers() {
	var names []string
	for _, c := range f.doc.Callers {
		if c.Escapable {
			names = append(names, c.Name)
		}
	}
	f.add("caller_can_escape", names)
}

// latestUnserved merges the lists of the nodes, and keeps the newest request of each kind.
func latestUnserved(nodes []*wire.Stats) (latest []UnservedRequest) {
	var all []wire.UnservedRequest
	for _, n := range nodes {
		if n.Outcomes != nil {
			all = append(all, n.Outcomes.Latest...)
		}
	}
	slices.SortStableFunc(all, func(a, b wire.UnservedRequest) int { return cmp.Compare(b.At, a.At) })
	for _, r := range all {
		listed := slices.ContainsFunc(latest, func(l UnservedRequest) bool {
			return l.Cause == r.Cause && l.Caller == r.Caller && l.Provider == r.Provider
		})
		if !listed && len(latest) < wire.MaxReportedRequests {
			latest = append(latest, UnservedRequest{time.UnixMilli(r.At).UTC(), r.ID, r.Caller, r.Provider, r.Class, r.Cause, r.Status})
		}
	}
	return latest
}

// HideCallers removes all that names a caller or one of its requests.
func (d *Document) HideCallers() {
	d.Budgets, d.Callers, d.Unserved = nil, nil, nil
	if d.Config.FileProblem != "" { // It may name a caller.
		d.Config.FileProblem = "the edit was refused; the node's log says why"
	}
	for i := range d.Attention {
		d.Attention[i].Callers = nil
	}
	for i := range d.Unresolved {
		d.Unresolved[i].Callers = nil
	}
	d.Problems = d.FindProblems()
}
