package node

import (
	"cmp"
	"maps"
	"slices"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/dataplane/internal/outcome"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/dataplane/internal/telemetry/metrics"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

func providerHistory(p *snapshot.Plan, past *metrics.Past, now int64) wire.History {
	h := wire.History{Served: past.Hour[outcome.Served], ServedAt: past.ServedAt, SuccessAt: past.SuccessAt, Keys: keyHistories(p, now)}
	for cause := outcome.Served + 1; cause < outcome.Causes; cause++ {
		switch classOf(cause) {
		case status.ClassRefused:
			h.Refused += past.Hour[cause]
		case status.ClassRejected:
			h.Rejected += past.Hour[cause]
		default:
			h.Failed += past.Hour[cause]
		}
	}
	return h
}

func keyHistories(p *snapshot.Plan, now int64) (all []wire.KeyHistory) {
	add := func(name string, k *admission.Key) {
		if k.History != nil && k.Usable(now) {
			all = append(all, k.History.Report(name, k.Credential.Fingerprint()))
		}
	}
	if p.Accounts == nil {
		add("", p.Key)
	}
	for _, a := range p.Accounts {
		for _, k := range a.Keys {
			add(a.Name+"/"+k.Name, k)
		}
	}
	return all
}

// reportUnresolved fills in what is unresolved at this node, and the callers that it has served last.
func reportUnresolved(o *wire.Outcomes, byProvider map[string]*metrics.Past) {
	served := map[string]int64{}
	for _, past := range byProvider {
		for caller, at := range past.CallersServedAt {
			served[caller] = max(served[caller], at)
		}
	}
	for _, provider := range slices.Sorted(maps.Keys(byProvider)) {
		o.Unresolved = append(o.Unresolved, unresolvedAt(provider, byProvider[provider], served)...)
	}
	newest := slices.SortedFunc(maps.Keys(served), func(a, b string) int { return cmp.Compare(served[b], served[a]) })
	for _, caller := range newest[min(len(newest), wire.MaxReportedCallers):] {
		delete(served, caller)
	}
	o.CallersServedAt = served
}

func unresolvedAt(provider string, past *metrics.Past, callersServedAt map[string]int64) (all []wire.Unresolved) {
	for e, times := range past.Unserved {
		last := slices.Max(times)
		if last <= callersServedAt[e.Caller] {
			e.Caller = "" // It can still be the provider's problem.
		}
		if last > past.ServedAt || e.Caller != "" || e.Cause == outcome.CauseUnknownCaller {
			all = append(all, wire.Unresolved{Provider: provider, Caller: e.Caller, Class: classOf(e.Cause), Cause: e.Cause.String(), Status: e.Status, At: times})
		}
	}
	slices.SortFunc(all, func(a, b wire.Unresolved) int { return cmp.Compare(slices.Max(b.At), slices.Max(a.At)) })
	return all[:min(len(all), wire.MaxReportedUnresolved)]
}
