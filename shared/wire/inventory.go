package wire

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// Inventory is what only a node knows about the configuration that it runs. It is immutable.
type Inventory struct {
	Revision uint64 `json:"rev"`
	// Published tells apart revisions of one number, before and after a store was lost.
	Published time.Time `json:"at,omitzero"`
	// NotPermitted has the reasons for which --bind-keys disables keys and settings, by their names.
	NotPermitted map[string]string `json:"not_permitted,omitempty"`
	// Secrets are hashes that identify the secrets of the keys, by KeyClosure, and of the
	// tokens that the document has only the place of, by TokenClosure.
	Secrets map[string]string `json:"secrets,omitempty"`
	Imports []quota.Import    `json:"imports,omitempty"`
	// Certificates are the expiry times of the certificates that the node shows, by name.
	Certificates map[string]time.Time `json:"certificates,omitempty"`
}

// Running is what a controller that has lost its data recovers from a node.
type Running struct {
	Config ConfigEntry     `json:"config"`
	Holds  map[string]Hold `json:"holds,omitempty"` // by provider
}
