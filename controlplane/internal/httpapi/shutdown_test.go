package httpapi

import (
	"errors"
	"net"
	"testing"
)

// closedListener was closed by its owner, and its Accept has not returned yet.
type closedListener struct {
	net.Listener
	accepting, noticed chan struct{}
}

func (l closedListener) Accept() (net.Conn, error) {
	close(l.accepting)
	<-l.noticed
	return nil, net.ErrClosed
}

func (l closedListener) Close() error {
	close(l.noticed)
	return net.ErrClosed
}

// A controller closes its port before it ends the API. That stop is a clean one.
func TestShutdownAfterTheListenerIsClosed(t *testing.T) {
	s, l := New(Options{}), closedListener{accepting: make(chan struct{}), noticed: make(chan struct{})}
	served := make(chan error)
	go func() { served <- s.Serve(l) }()
	<-l.accepting
	if err := errors.Join(s.Shutdown(t.Context()), <-served); err != nil {
		t.Error(err)
	}
}
