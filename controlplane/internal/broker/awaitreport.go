package broker

import (
	"context"

	"apiproxy.internal/shared/wire"
)

// AwaitConfiguredNode reports whether a node that runs a published configuration reports before ctx ends.
func (b *Broker) AwaitConfiguredNode(ctx context.Context) bool {
	sub, err := b.conn().SubscribeSync(wire.ReportSubjects)
	if err != nil {
		return false
	}
	defer func() { _ = sub.Unsubscribe() }() // It fails only on a closed connection.
	for {
		m, err := sub.NextMsgWithContext(ctx)
		if err != nil {
			return false
		}
		if report, err := wire.Decode[wire.Report](m.Data); err == nil && report.Revision > 0 {
			return true
		}
	}
}
