package apply

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/shared/status"
)

// clusterStatus is a part of "apiproxy status -o json".
type clusterStatus struct {
	Problems     []status.Problem
	NotPermitted map[string]string `json:"not_permitted"`
	GeneratedAt  time.Time         `json:"generated_at"`
	Providers    map[string]status.Provider
}

// status is empty if the controller was unavailable.
func (in input) status(section string) (s clusterStatus) {
	_ = json.Unmarshal([]byte(in[section]), &s)
	return s
}

// lists reports whether a problem of one of the kinds has this subject.
func (s clusterStatus) lists(subject string, kinds ...string) bool {
	return slices.ContainsFunc(s.Problems, func(p status.Problem) bool {
		return slices.Contains(kinds, p.Kind) && slices.Contains(p.Subjects, subject)
	})
}

func (s clusterStatus) listsRejection(key string) bool {
	return s.lists(key, "key_out", "key_rejected", "key_rejected_on_nodes")
}

func (s clusterStatus) verdictOn(key string) status.Verdict {
	provider, _, _ := strings.Cut(key, "/")
	for _, account := range s.Providers[provider].Accounts {
		for _, k := range account.Keys {
			if key == provider+"/"+account.Name+"/"+k.Name {
				return k.Verdict
			}
		}
	}
	return s.Providers[key].KeyVerdict
}

// stateSince is accepted, rejected or untested for a key at one node. It is empty without a status.
func (s clusterStatus) stateSince(began time.Time, key string) string {
	switch v := s.verdictOn(key); {
	case s.Providers == nil:
		return ""
	case s.listsRejection(key):
		return rejected
	case v.State == status.VerdictAccepted && !v.At.Before(began):
		return accepted
	}
	return untested
}

// keepsDenying reports whether the key's provider has denied access to many requests, or to the last ones.
func (s clusterStatus) keepsDenying(key string) bool {
	provider, _, _ := strings.Cut(key, "/")
	p := s.Providers[provider]
	return p.AttentionCause == "credential" || p.UnresolvedCause == "credential"
}

// problemsSince returns the problems of a new kind or with new subjects, and only those subjects.
func (s clusterStatus) problemsSince(before clusterStatus) (added []status.Problem) {
	for _, p := range s.Problems {
		knownKind := slices.ContainsFunc(before.Problems, func(old status.Problem) bool { return old.Kind == p.Kind })
		p.Subjects = slices.DeleteFunc(slices.Clone(p.Subjects), func(subject string) bool { return before.lists(subject, p.Kind) })
		if !knownKind || len(p.Subjects) > 0 {
			added = append(added, p)
		}
	}
	return added
}

// refusedKeys lists why a new node lacks, or may not send, keys that the old nodes send.
func refusedKeys(in input) (reasons []string, _ error) {
	before := in.status("status-before").unusableKeys()
	for name, reason := range in.status("status").unusableKeys() {
		if before[name] == "" {
			reasons = append(reasons, reason)
		}
	}
	slices.Sort(reasons)
	return slices.Compact(reasons), nil
}

func (s clusterStatus) unusableKeys() map[string]string {
	reasons := map[string]string{}
	for _, p := range s.Problems {
		if p.Kind != "key_missing" {
			continue
		}
		for _, provider := range p.Subjects {
			reasons[provider] = "it has no key for " + provider + "; check the name in .env"
		}
	}
	maps.Copy(reasons, s.NotPermitted)
	return reasons
}
