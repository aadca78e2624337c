package broker

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"apiproxy.internal/controlplane/internal/kv"
)

// However often a server says "not yet", the next question has time for its answer. If it
// says so until the end, the store is unavailable: a controller waits, and does not exit.
func TestNotYet(t *testing.T) {
	b := &Broker{streams: map[string]jetstream.Stream{"b": struct{ jetstream.Stream }{}}}
	b.current.Store(&connection{conn: new(nats.Conn)})
	b.connected.Store(true)
	for _, notYet := range []error{
		jetstream.ErrNoStreamResponse,
		&jetstream.APIError{Code: 409, ErrorCode: codeInProcess},
		&jetstream.APIError{Code: 503, ErrorCode: codeNoLeader},
	} {
		for times, want := range map[int]error{100: nil, 1000: kv.ErrUnavailable} {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), answerTimeout)
				defer cancel()
				k, asked := b.Bucket("b"), 0
				_, err := answered(ctx, k, func(ctx context.Context, _ jetstream.Stream) (int, error) {
					time.Sleep(time.Millisecond)
					if asked++; asked <= times {
						return 0, notYet
					}
					return 0, ctx.Err()
				})
				if err = k.failure("write", "k", err); !errors.Is(err, want) {
					t.Errorf("%d times %q: %v, want %v", times, notYet, err, want)
				}
			})
		}
	}
}
