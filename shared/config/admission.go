package config

// StatesAdmission reports whether the operator has said who may use the proxy without a token. If not,
// a node serves only its own machine and known callers.
func (d *Document) StatesAdmission() bool {
	return d.Proxy.UnknownCallers != "" || len(d.Proxy.AllowedIPs) > 0 || d.Callers[Anonymous] != nil
}
