package explain

import "testing"

func TestDeadEgressProxyIsNotTheProvidersFault(t *testing.T) {
	r := Request{Status: 502, ErrorType: "connection_refused", Attempts: 1, Detail: "cannot connect; check proxy.egress_proxy"}
	if got := r.cause(); got != r.Detail {
		t.Errorf("the cause is %q", got)
	}
}

func TestHostsEntryIsNotTheProvidersFault(t *testing.T) {
	r := Request{Status: 502, ErrorType: "ssl_error", Attempts: 1, Detail: "remove the node's hosts entry"}
	if got := r.cause(); got != r.Detail {
		t.Errorf("the cause is %q", got)
	}
}

func TestIntendedLoopbackKeepsItsCause(t *testing.T) {
	r := Request{Status: 502, ErrorType: "ssl_error", Attempts: 1, Detail: "unless that is intended, remove the node's hosts entry"}
	if got, want := r.cause(), failures["ssl_error"]+"; "+r.Detail; got != want {
		t.Errorf("the cause is %q, want %q", got, want)
	}
}

func TestDepartureFromTheQueueIsNotTheProvidersFault(t *testing.T) {
	r := Request{Status: 499, ErrorType: "client_gone", Waited: 2000, Detail: "the client disconnected before the provider responded"}
	if got := r.cause(); got != "the client disconnected while the request waited for its turn; nothing was sent" {
		t.Errorf("the cause is %q", got)
	}
}
