package upstream

import (
	"errors"
	"net"
)

// These details may be shown to callers, so they have no address. Explanations and the command
// "providers test" recognize them by the name of the setting.
const (
	proxyUnreachable = "cannot connect to the egress proxy; check that it runs, and check proxy.egress_proxy"
	tunnelFailed     = "the egress proxy opened no connection to the provider; see the node's error log, and check proxy.egress_proxy"
	proxyIgnored     = "cannot connect to the provider, and the node ignores https_proxy; to use it, set proxy.egress_proxy.from_env to true"
)

// egressError is a failed connection that an egress proxy, the lack of one, or a hosts entry may explain.
type egressError struct {
	detail string
	err    error
}

func (e *egressError) Error() string { return e.detail + ": " + e.err.Error() }

func (e *egressError) Unwrap() error { return e.err }

// EgressDetail says what an egress proxy or a hosts entry has to do with a failed connection. It may be empty.
func EgressDetail(err error) string {
	if e, ok := errors.AsType[*egressError](err); ok {
		return e.detail
	}
	return ""
}

// FirstHopError adds to the error of a connection that it went to the egress proxy, or that the
// environment names a proxy which was not used.
func (t Target) FirstHopError(err error) error {
	if _, proxied, _ := t.FirstHop(); proxied {
		return &egressError{proxyUnreachable, err}
	}
	return t.DirectError(nil, err)
}

// DirectError adds to the error of a connection or handshake that the name leads to the wrong
// server, or that https_proxy is ignored. peer is nil if there was no connection.
func (t Target) DirectError(peer net.Addr, err error) error {
	detail, isCertain := t.misdirectionOf(peer, err)
	if ignored := t.Route.ignored; !isCertain && ignored.Addr != "" && !ignored.Bypasses(t.Scheme, t.Addr) {
		detail = proxyIgnored
	}
	if detail == "" {
		return err
	}
	return &egressError{detail, err}
}
