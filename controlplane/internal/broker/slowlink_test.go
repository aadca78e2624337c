package broker

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// distantServers drop requests until their election ends, and then respond after a round trip.
type distantServers struct {
	jetstream.JetStream
	electionEnds time.Time
	roundTrip    time.Duration
}

func (s distantServers) Stream(ctx context.Context, _ string) (jetstream.Stream, error) {
	var response <-chan time.Time
	if !time.Now().Before(s.electionEnds) {
		response = time.After(s.roundTrip)
	}
	select {
	case <-response:
		return nil, jetstream.ErrStreamNotFound
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// A leader that has stepped down must rejoin over its slow link, and a takeover must not take longer for that.
func TestControlBucketIsLookedUpOverASlowLink(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		election, roundTrip, takes time.Duration
		want                       error
	}{
		"slow link":      {0, 1200 * ms, 1200 * ms, jetstream.ErrStreamNotFound},
		"short election": {100 * ms, ms, 501 * ms, jetstream.ErrStreamNotFound},
		"long election":  {time.Minute, ms, askAgain, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			b := new(Broker)
			b.current.Store(&connection{conn: new(nats.Conn), js: distantServers{electionEnds: began.Add(c.election), roundTrip: c.roundTrip}})
			if err := b.findControlBucket(t.Context()); !errors.Is(err, c.want) || time.Since(began) != c.takes {
				t.Errorf("%s: %v after %v, want %v after %v", name, err, time.Since(began), c.want, c.takes)
			}
		})
	}
}
