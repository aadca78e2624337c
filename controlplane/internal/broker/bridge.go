package broker

import (
	"context"
	"fmt"
	"io"
	"net"
)

// openBridge opens the server's port on Options.Host, because NATS itself listens only on sockets.
func (s *Server) openBridge(ctx context.Context) error {
	if s.opts.Host == nil || s.opts.Listen == "" {
		return nil
	}
	listener, err := s.opts.Host.Listen(ctx, net.ListenConfig{}, s.opts.Listen)
	if err != nil {
		return fmt.Errorf("broker: the NATS server failed to start: %w; check --nats-listen", err)
	}
	s.bridge = listener
	s.tasks.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			s.tasks.Go(func() { s.carry(client) })
		}
	})
	return nil
}

// carry joins a client to the server until either ends.
func (s *Server) carry(client net.Conn) {
	inner, err := s.current().InProcessConn()
	if err != nil {
		_ = client.Close()
		return
	}
	closeBoth := func() {
		_ = client.Close()
		_ = inner.Close()
	}
	detach := context.AfterFunc(s.closing, closeBoth)
	defer detach()
	s.tasks.Go(func() {
		_, _ = io.Copy(inner, client)
		closeBoth()
	})
	_, _ = io.Copy(client, inner)
	closeBoth()
}
