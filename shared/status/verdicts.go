package status

import (
	"slices"
	"time"

	"apiproxy.internal/shared/wire"
)

// What a provider has made of a key that is in use.
const (
	VerdictAccepted = "accepted"
	VerdictUntried  = "untried"
	VerdictRejected = "rejected"
)

// Verdict is how the provider has responded to a key that is in use.
type Verdict struct {
	State string    `json:"state" enum:"accepted,untried,rejected" doc:"untried: neither accepted nor rejected since the nodes started or the secret changed. rejected: never accepted, or rejected three times in a row."`
	At    time.Time `json:"at,omitzero" doc:"Of the last such response."`
}

// keyEvidence is what all nodes know of one key.
type keyEvidence struct {
	acceptedAt, rejectedAt int64
	rejections             int // since the key was last accepted
}

func (e *keyEvidence) verdict() Verdict {
	switch {
	case e == nil:
		return Verdict{}
	case e.rejections >= wire.MaxReportedTimes, e.rejections > 0 && e.acceptedAt == 0:
		return Verdict{VerdictRejected, fromMicroseconds(e.rejectedAt)}
	case e.acceptedAt > 0:
		return Verdict{VerdictAccepted, fromMicroseconds(e.acceptedAt)}
	}
	return Verdict{State: VerdictUntried}
}

func (e *keyEvidence) add(k wire.KeyHistory, lastAccepted int64) {
	e.acceptedAt = max(e.acceptedAt, k.AcceptedAt)
	for _, at := range k.RejectedAt {
		if at > lastAccepted {
			e.rejections++
			e.rejectedAt = max(e.rejectedAt, at)
		}
	}
}

// isRejected reports a rejection that has not expired.
func (v Verdict) isRejected(now time.Time) bool {
	return v.State == VerdictRejected && now.Sub(v.At) < wire.HistorySpan
}

// keyEvidence is by PROVIDER/ACCOUNT/KEY, or PROVIDER/ without a plan.
func (s *Successes) keyEvidence(reports []*wire.Stats) map[string]*keyEvidence {
	all := map[string]*keyEvidence{}
	for _, report := range reports {
		for i := range report.Providers {
			p := &report.Providers[i]
			for _, k := range p.History.Keys {
				name := p.Name + "/" + k.Name
				if all[name] == nil {
					all[name] = new(keyEvidence)
				}
				all[name].add(k, s.at[subject{ofKey, name}])
			}
		}
	}
	return all
}

// RepeatedlyRejected lists the keys that are still in use although the provider keeps rejecting
// them, as PROVIDER/ACCOUNT/KEY, or PROVIDER/ without a plan. The reports have been added before.
func (s *Successes) RepeatedlyRejected(now time.Time, reports []*wire.Stats) (names []string) {
	for name, e := range s.keyEvidence(reports) {
		if e.rejections > 1 && e.verdict().isRejected(now) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// describeVerdicts gives each key its verdict, and the provider the most telling of them.
func (p *Provider) describeVerdicts(name string, keys map[string]*keyEvidence) {
	rank := []string{VerdictUntried, VerdictRejected, VerdictAccepted}
	p.KeyVerdict = keys[name+"/"].verdict()
	for _, a := range p.Accounts {
		for i := range a.Keys {
			k := &a.Keys[i]
			if k.State == KeyOK {
				k.Verdict = keys[name+"/"+a.Name+"/"+k.Name].verdict()
			}
			if slices.Index(rank, k.Verdict.State) > slices.Index(rank, p.KeyVerdict.State) {
				p.KeyVerdict = k.Verdict
			}
		}
	}
}
