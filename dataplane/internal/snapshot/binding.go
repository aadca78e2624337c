package snapshot

import (
	"cmp"
	"strings"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/shared/security/keybinding"
)

// maxNotPermitted bounds the reasons in a node's reports.
const maxNotPermitted = 32

// Bind makes every Apply leave out the secrets that the policy refuses. It comes before the first Apply.
func (s *State) Bind(policy *keybinding.Policy) { s.binding = policy }

// NotPermitted is wire.Inventory.NotPermitted. It is nil if everything is permitted.
func (s *Snapshot) NotPermitted() map[string]string {
	if len(s.Refusals) == 0 {
		return nil
	}
	all := map[string]string{}
	add := func(name, reason string) {
		if reason != "" && len(all) < maxNotPermitted {
			all[name] = reason
		}
	}
	for _, r := range s.Refusals {
		if !strings.HasPrefix(r.Path, "providers.") {
			add(r.Path, cmp.Or(s.Refusals.Reason(r.Path), r.Reason)) // The egress proxy can have two reasons.
		}
	}
	for _, p := range s.Plans {
		addKey := func(name string, k *admission.Key) {
			add(name, k.NotPermitted)
			if k.NotPermitted == "" && p.WebSocket != nil && p.WebSocket.keys[k] != nil {
				add(p.Name+"/websocket", p.WebSocket.keys[k].NotPermitted)
			}
		}
		if p.Accounts == nil {
			addKey(p.Name, p.Key)
		}
		for _, a := range p.Accounts {
			for _, k := range a.Keys {
				addKey(p.Name+"/"+a.Name+"/"+k.Name, k)
			}
			if a.Usage != nil && a.Usage.Key != nil {
				add(p.Name+"/"+a.Name+"/usage", a.Usage.Key.NotPermitted)
			}
		}
	}
	return all
}
