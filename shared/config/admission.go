package config

// StatesAdmission reports whether the operator has said who may use the proxy without a token. If not,
// a node serves only its own machine and known callers.
func (d *Document) StatesAdmission() bool {
	return d.Proxy.UnknownCallers != "" || len(d.Proxy.AllowedIPs) > 0 || d.Callers[Anonymous] != nil
}

// WithdrawnAdmission warns of a change after which the configuration does not state who is admitted.
// before may be nil.
func WithdrawnAdmission(before, after *Document) []Problem {
	if before == nil || !before.StatesAdmission() || after.StatesAdmission() {
		return nil
	}
	return []Problem{{
		Path:    "proxy.unknown_callers",
		Message: "is not set, nor is proxy.allowed_ips, so other machines need a token, and each node with an open port stops being ready",
		Remedy:  "if other machines use the proxy, set it to refuse or allow",
	}}
}
