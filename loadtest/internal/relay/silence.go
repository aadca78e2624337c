package relay

import (
	"errors"
	"net"
	"syscall"
	"time"
)

// Silence makes the address behave like that of a deleted machine until Close: open connections
// carry nothing more, and new ones time out.
//
// Linux completes a handshake even if nobody accepts it, but ignores it while the listener's
// queue is full. So Silence shrinks the queue to one connection and fills it. Unlike a firewall
// or a socket filter, that needs no privilege.
func (r *Relay) Silence() error {
	r.Hold()
	listener := r.listener.(*net.TCPListener)
	if err := listener.SetDeadline(time.Now()); err != nil {
		return err
	}
	r.accepting.Wait()
	socket, err := listener.SyscallConn()
	if err != nil {
		return err
	}
	var listenErr error
	err = socket.Control(func(fd uintptr) { listenErr = syscall.Listen(int(fd), 0) })
	if err != nil || listenErr != nil {
		return errors.Join(err, listenErr)
	}
	filler, err := net.DialTimeout("tcp", r.Addr(), time.Second)
	if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
		return nil // Another connection has filled the queue first.
	}
	if err != nil {
		return err
	}
	return filler.Close() // It stays in the queue.
}
