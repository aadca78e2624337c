package status

import (
	"cmp"
	"maps"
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
	At    time.Time `json:"at,omitzero" doc:"The time of the last response with this verdict."`
}

// keyEvidence is what all nodes know of one secret of a key.
type keyEvidence struct {
	acceptedAt, rejectedAt int64
	rejections             int      // since the key was last accepted
	nodes                  []string // that run with the secret
}

func (e *keyEvidence) verdict() Verdict {
	switch {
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
			e.acceptedAt = max(e.acceptedAt, lastAccepted) // A node that has restarted has forgotten it.
			e.rejections++
			e.rejectedAt = max(e.rejectedAt, at)
		}
	}
}

// isRejected reports a rejection that has not expired.
func (v Verdict) isRejected(now time.Time) bool {
	return v.State == VerdictRejected && now.Sub(v.At) < wire.HistorySpan
}

// keySecrets are the secrets that nodes have for one key, by fingerprint.
type keySecrets map[string]*keyEvidence

// verdict is the most telling one: a success with one secret says nothing about another.
func (secrets keySecrets) verdict() (chosen Verdict) {
	rank := []string{VerdictUntried, VerdictAccepted, VerdictRejected}
	for _, e := range secrets {
		v := e.verdict()
		if cmp.Or(slices.Index(rank, v.State)-slices.Index(rank, chosen.State), v.At.Compare(chosen.At)) > 0 {
			chosen = v
		}
	}
	return chosen
}

// rejectedOn lists the nodes with a rejected secret, unless all nodes have the same one.
func (secrets keySecrets) rejectedOn() (nodes []string) {
	for _, e := range secrets {
		if len(secrets) > 1 && e.verdict().State == VerdictRejected {
			nodes = append(nodes, e.nodes...)
		}
	}
	return nodes
}

// keyEvidence is by PROVIDER/ACCOUNT/KEY, or PROVIDER/ without a plan. It omits secrets that no running node has.
func (s *Successes) keyEvidence(members []Member) map[string]keySecrets {
	all := map[string]keySecrets{}
	for i := range members {
		if members[i].Stats != nil {
			s.addKeyEvidence(all, &members[i])
		}
	}
	for _, secrets := range all {
		maps.DeleteFunc(secrets, func(_ string, e *keyEvidence) bool { return len(e.nodes) == 0 })
	}
	return all
}

func (s *Successes) addKeyEvidence(all map[string]keySecrets, m *Member) {
	for i := range m.Stats.Providers {
		p := &m.Stats.Providers[i]
		for _, k := range p.History.Keys {
			name := p.Name + "/" + k.Name
			if all[name] == nil {
				all[name] = keySecrets{}
			}
			if all[name][k.Fingerprint] == nil {
				all[name][k.Fingerprint] = new(keyEvidence)
			}
			e := all[name][k.Fingerprint]
			e.add(k, s.at[subject{ofKey, name + "/" + k.Fingerprint}])
			if m.State != Gone {
				e.nodes = append(e.nodes, m.ID)
			}
		}
	}
}

// RepeatedlyRejected lists the keys that are still in use although the provider keeps rejecting
// them, as PROVIDER/ACCOUNT/KEY, or PROVIDER/ without a plan. The statistics have been added before.
func (s *Successes) RepeatedlyRejected(now time.Time, members []Member) (names []string) {
	if !slices.ContainsFunc(members, hasRejections) { // The leader asks every second.
		return nil
	}
	for name, secrets := range s.keyEvidence(members) {
		for _, e := range secrets {
			if e.rejections > 1 && e.verdict().isRejected(now) {
				names = append(names, name)
				break
			}
		}
	}
	slices.Sort(names)
	return names
}

func hasRejections(m Member) bool {
	if m.Stats == nil {
		return false
	}
	for i := range m.Stats.Providers {
		if slices.ContainsFunc(m.Stats.Providers[i].History.Keys, func(k wire.KeyHistory) bool { return len(k.RejectedAt) > 0 }) {
			return true
		}
	}
	return false
}

// describeVerdicts gives each key its verdict, and the provider the most telling of them.
func (p *Provider) describeVerdicts(name string, keys map[string]keySecrets) {
	rank := []string{VerdictUntried, VerdictRejected, VerdictAccepted}
	p.KeyVerdict = keys[name+"/"].verdict()
	nodes := keys[name+"/"].rejectedOn()
	for _, a := range p.Accounts {
		for i := range a.Keys {
			k := &a.Keys[i]
			if k.State == KeyOK {
				secrets := keys[name+"/"+a.Name+"/"+k.Name]
				k.Verdict = secrets.verdict()
				if secrets == nil && keys[name+"/"] != nil { // The nodes' last reports are from before the plan.
					k.Verdict = keys[name+"/"].verdict()
				}
				nodes = append(nodes, secrets.rejectedOn()...)
			}
			if slices.Index(rank, k.Verdict.State) > slices.Index(rank, p.KeyVerdict.State) {
				p.KeyVerdict = k.Verdict
			}
		}
	}
	slices.Sort(nodes)
	p.KeyRejectedOn = slices.Compact(nodes)
}
