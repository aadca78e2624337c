package wire

import (
	"encoding/json"
	"time"

	"apiproxy.internal/shared/quota"
)

// ConfigEntry is a published configuration, at ConfigKey.
type ConfigEntry struct {
	Head
	Revision uint64          `json:"revision"` // from 1; grows with every publication and never goes back
	Time     time.Time       `json:"time"`
	Author   string          `json:"author"`
	Reason   string          `json:"reason,omitempty"`
	Config   json.RawMessage `json:"config"` // the document, in its canonical form
	// Presets is a list of config.PresetRecord. Releases up to 10831ba7 ignore it and write none.
	Presets json.RawMessage `json:"presets,omitempty"`
	// Commands is a config.CommandRecord. The same releases ignore it and write none.
	Commands json.RawMessage `json:"commands,omitempty"`
	// Stamp is link.Key.Stamp of the secret under which a node has received the entry. Only nodes
	// with --secure-link write it, and releases up to 0.6.0 ignore it.
	Stamp string `json:"stamp,omitempty"`
}

// LastFile is the configuration file as a leader has last read it, at LastFileKey. The next edit
// of the file is compared with it. Older releases ignore it.
type LastFile struct {
	Head
	Number uint64          `json:"number"` // grows with every write
	File   json.RawMessage `json:"file"`   // a config.File
}

// ControllerAuthor is the Author of revisions that no operator asked for: the seed, and repairs.
const ControllerAuthor = "controller"

// Hold is an operator's order to a breaker, at HoldKey. It survives every
// restart.
type Hold struct {
	Head
	State  string    `json:"state"` // open; a reset holds nothing
	Reason string    `json:"reason,omitempty"`
	Author string    `json:"author"`
	Until  time.Time `json:"until,omitzero"` // zero = until an operator ends it
}

// Epoch is the highest epoch that any leader has had, at EpochKey.
type Epoch struct {
	Head
	Epoch uint64 `json:"epoch"`
	// Cluster is the id of the cluster, random and made once: see Answer.
	Cluster string `json:"cluster,omitempty"`
	// BoundsSince is the epoch since which every leader has kept Member.Bounds. A release
	// that does not keep them drops this field when it leads, which invalidates them.
	BoundsSince uint64 `json:"bounds_since,omitempty"`
}

// Period is what is reserved of a window whose total begins anew at each boundary, at its
// name in PeriodsBucket.
type Period struct {
	Head
	quota.PeriodRecord
}

// Leader says who leads, at LeaderKey. The bucket forgets it after 15 s without
// renewal.
type Leader struct {
	Head
	Controller  string `json:"controller"` // host:port of its API
	Incarnation string `json:"incarnation"`
	Epoch       uint64 `json:"epoch"`

	// Certificate is the SHA-256 of what the API shows, in hexadecimal; empty = plain HTTP.
	Certificate string    `json:"certificate,omitempty"`
	Version     string    `json:"version,omitempty"`
	Since       time.Time `json:"since,omitzero"` // it has led, or followed
}

// Member is what the leader wrote last of a node, at its id in MembersBucket.
type Member struct {
	Head
	Node        string    `json:"node"`
	Incarnation string    `json:"incarnation"`
	Address     string    `json:"address"`
	TLS         bool      `json:"tls,omitempty"` // of that address
	Version     string    `json:"version"`
	State       string    `json:"state"` // status.Live, Draining or Gone
	Time        time.Time `json:"time"`
	Reason      string    `json:"reason,omitempty"` // how it is known, for Gone; ReasonSilent is no proof
	Epoch       uint64    `json:"epoch,omitempty"`  // of the leader that wrote it; 0 = of the first release
	Bounds      *Bounds   `json:"bounds,omitempty"` // nil = not known
	// DiedUnheard says that a dead node may have served without a leader after its last report.
	DiedUnheard bool `json:"died_unheard,omitempty"`
}

// Bounds are the most that a node can hold without a leader. Durations are in
// nanoseconds from the next change of leader: clocks need not agree on the time of day.
type Bounds struct {
	Limits map[string]Bound `json:"limits,omitempty"` // by name; it holds no rate of others
	// Unknown is for how long the node may also hold any part of any limit.
	Unknown int64 `json:"unknown,omitempty"`
	// Silent says that the node has no burst tokens, and gets no lease while this is stored.
	Silent bool `json:"silent,omitempty"`
}

// Bound is the most that a node can hold of one limit, in the units of package quota.
type Bound struct {
	Rate  int64 `json:"rate"`
	Usual int64 `json:"usual"` // cost of a request
	Hold  int64 `json:"hold"`
	// Standby is the capacity of a standby share. Usual is 0 if the node has no other.
	Standby int64 `json:"standby,omitempty"`
}

// Outdated is what remains known if newer bounds may have been lost: the length of the
// leases, but not the shares. It is nil for nil.
func (b *Bounds) Outdated() *Bounds {
	if b == nil {
		return nil
	}
	longest := max(b.Unknown, quota.Fresh)
	for _, x := range b.Limits {
		longest = max(longest, x.Hold)
	}
	return &Bounds{Unknown: longest}
}

// Possible reports whether all values are in range.
func (b *Bounds) Possible() bool {
	for _, x := range b.Limits {
		if x.Rate < 0 || x.Rate > quota.MaxRate || x.Usual < 0 || x.Standby < 0 || x.Standby > quota.MaxCapacity || x.Usual > quota.MaxCapacity || x.Hold < 0 {
			return false
		}
	}
	return b.Unknown >= 0
}

// gone is status.Gone; package status imports this one.
const gone = "gone"

// ReasonSilent is the Reason of a Member that is Gone and may yet be alive.
const ReasonSilent = "silent"

// Holds reports whether what that incarnation was given is still its own, or that
// of its successor: it is the newest that a leader has written down, and its death
// is not proven.
func (m Member) Holds(incarnation string) bool {
	dead := m.State == gone && m.Reason != ReasonSilent
	return incarnation != "" && m.Incarnation == incarnation && !dead
}
