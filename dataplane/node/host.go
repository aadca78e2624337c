package node

import (
	"context"
	"net"

	"apiproxy.internal/shared/host"
)

// hostKey carries Options.Host to dialUpstream. DefaultOptions hands that function out before the
// host is known, and callers may wrap it.
type hostKey struct{}

// dialUpstream is the default of Options.Dial.
func dialUpstream(ctx context.Context, network, address string) (net.Conn, error) {
	h, _ := ctx.Value(hostKey{}).(host.Host)
	return host.Dialer(h, net.Dialer{KeepAliveConfig: probes})(ctx, network, address)
}

// useHost moves the boot clock and the default Dial to Options.Host.
func (o *Options) useHost() {
	if o.Host == nil {
		return
	}
	o.clocks.Boot = o.Host.BootClock
	read := o.clocks.Read
	o.clocks.Read = func() (wall, mono int64) {
		wall, mono = read()
		return wall - mono + o.Host.BootClock(), mono // Only the steps of the wall clock matter.
	}
	dial := o.Dial
	o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		return dial(context.WithValue(ctx, hostKey{}, o.Host), network, address)
	}
}
