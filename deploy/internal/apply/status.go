package apply

import (
	"encoding/json"
	"maps"
	"slices"

	"apiproxy.internal/shared/status"
)

// clusterStatus is a part of "apiproxy status -o json".
type clusterStatus struct {
	Problems     []status.Problem
	NotPermitted map[string]string `json:"not_permitted"`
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
