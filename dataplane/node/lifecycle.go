package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"
)

// cutPatience is how long a stop waits for requests whose connections it has
// cut off to notice and be recorded.
const cutPatience = 2 * time.Second

// Start opens the ports and serves until Stop. A node starts once.
func (n *Node) Start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.main != nil || n.draining.Load() {
		return errors.New("the node cannot be started twice or after a stop; create a new one")
	}
	main, err := listen(n.options.Host, "listen", n.options.Listen)
	if err != nil {
		return err
	}
	var admin net.Listener
	if n.options.AdminListen != "" {
		if admin, err = listen(n.options.Host, "admin-listen", n.options.AdminListen); err != nil {
			_ = main.Close()
			return err
		}
	}
	if n.cluster != nil {
		if err := n.cluster.start(); err != nil {
			_ = main.Close()
			if admin != nil {
				_ = admin.Close()
			}
			return err
		}
	}
	// Nothing below can fail.
	n.main = n.serve(main, n.certificates.ListenConfig(tlsVersions[n.options.TLSMin], "http/1.1"), n.equipMain)
	if admin != nil {
		n.admin = n.serve(admin, nil, n.endpoints.EquipAdmin)
	}
	ctx, retire := context.WithCancel(context.Background())
	n.retire = retire
	n.housekeeper.Go(func() { n.housekeep(ctx) })
	n.housekeeper.Go(func() { n.readUsage(ctx) })
	n.housekeeper.Go(func() { n.followChains(ctx) })
	n.housekeeper.Go(func() { n.followStatements(ctx) })
	n.housekeeper.Go(func() { n.followSecretFiles(ctx) })
	n.housekeeper.Go(func() { n.followCertificates(ctx) })
	n.housekeeper.Go(func() { n.usage.Run(ctx) })
	n.log.Info("node started", "address", main.Addr().String(), "version", n.options.Version)
	return nil
}

// Failed delivers the error of a listener that broke, or ErrRejected.
func (n *Node) Failed() <-chan error { return n.serveErr }

// ErrCutOff is in the error of a Stop that was clean but for requests that took
// longer than they were given.
var ErrCutOff = errors.New("requests were cut off")

// Stop drains the node: it is not ready any more and asks its clients to leave,
// waits DrainDelay for the balancer to notice and up to 2 s for the leader, closes the listener and the idle
// connections, ends waits for quota, lets requests in flight finish for at most DrainTimeout, waits
// for the rest of that time until a leader has stored its goodbye, and closes everything.
// The end of ctx makes it hurry. Idempotent; the error says
// that requests were cut off or log lines lost.
func (n *Node) Stop(ctx context.Context) error {
	n.stopOnce.Do(func() { n.stopErr = n.stop(ctx) })
	return n.stopErr
}

func (n *Node) stop(ctx context.Context) error {
	defer n.unlock()
	n.mu.Lock()
	n.draining.Store(true) // and no Start comes after
	n.mu.Unlock()
	began := n.clock()
	n.urge()
	var err error
	if main, admin := n.ports(); main != nil {
		n.log.Info("draining", "in_flight", n.proxy.InFlight())
		wait(ctx, n.options.DrainDelay)
		if n.cluster != nil {
			n.cluster.awaitDrainAcknowledgement(ctx, began)
		}
		close(n.stopping)
		limit := n.options.DrainTimeout
		ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("they took longer than --drain-timeout %v", limit))
		defer cancel()
		err = n.drain(ctx, main, admin)
		wait(ctx, n.snapshot().ClosingTime(n.clock()))
		if n.cluster != nil {
			n.retire() // probes and polls take from the shares too
			n.cluster.leave(ctx)
		}
	}
	n.retire()
	n.housekeeper.Wait()
	n.reloading.Lock() // a configuration in force is also kept
	defer n.reloading.Unlock()
	n.closures.Save()
	n.usage.Close()
	n.shared.Close()
	n.traces.Close()
	n.state.Close()
	n.log.Info("stopped")
	return errors.Join(err, n.logs.Close(logPatience))
}

// drain closes the ports, the operator's last so that a drain can be watched.
func (n *Node) drain(ctx context.Context, main, admin *port) error {
	n.proxy.CloseSockets(n.options.DrainTimeout)
	ended := main.shutdown(ctx) && n.awaitSockets(ctx)
	if admin != nil {
		ended = admin.shutdown(ctx) && ended
	}
	if ended {
		return nil
	}
	left := n.proxy.CallersInFlight()
	n.stopSockets()
	close(n.cutOff)
	main.conns.cut()
	if admin != nil {
		admin.conns.cut()
	}
	n.upstreams.cut()
	for end := time.Now().Add(cutPatience); n.proxy.InFlight()+n.proxy.OpenSockets() > 0 && time.Now().Before(end); {
		wait(context.Background(), time.Millisecond)
	}
	if left == 0 {
		return nil // only connections without a request
	}
	err := fmt.Errorf("%d %w: %w", left, ErrCutOff, context.Cause(ctx))
	n.log.Error("stopped before all requests were served", "error", err.Error())
	return err
}

func wait(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
