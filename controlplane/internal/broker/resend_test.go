package broker

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/shared/wire"
)

// slowServer lets the first write time out.
type slowServer struct {
	jetstream.JetStream
	stores    bool   // that write is stored all the same
	meanwhile func() // runs before the write is sent again
	timedOut  bool
}

func (s *slowServer) PublishMsg(ctx context.Context, m *nats.Msg, opts ...jetstream.PublishOpt) (*jetstream.PubAck, error) {
	if s.timedOut {
		return s.JetStream.PublishMsg(ctx, m, opts...)
	}
	s.timedOut = true
	if s.stores {
		must(s.JetStream.PublishMsg(context.WithoutCancel(ctx), m, opts...))
	}
	s.meanwhile()
	return nil, context.DeadlineExceeded
}

// testResend: a write that is sent again is stored once, and does not conflict with itself.
func testResend(t *testing.T, s *stage) {
	s.Broker.mu.Lock()
	streams := maps.Clone(s.streams)
	s.Broker.mu.Unlock()
	direct := s.Bucket(wire.ConfigBucket)
	for key, c := range map[string]struct {
		operation     string
		stores, rival bool
		want          error
		history       []string // a deletion is ""
	}{
		"put":               {"put", true, false, nil, []string{"old", "ours"}},
		"create":            {"create", true, false, nil, []string{"ours"}},
		"update":            {"update", true, false, nil, []string{"old", "ours"}},
		"delete":            {"delete", true, false, nil, []string{"old", ""}},
		"dropped":           {"update", false, false, nil, []string{"old", "ours"}},
		"rival-comes-later": {"update", true, true, nil, []string{"old", "ours", "ours"}},
		"rival-comes-first": {"update", false, true, kv.ErrConflict, []string{"old", "ours"}},
	} {
		t.Run(key, func(t *testing.T) {
			ctx, value := within(t), []byte("ours")
			defer func() { _ = direct.Delete(ctx, key) }() // Later tests list the bucket.
			server := &slowServer{JetStream: s.js(), stores: c.stores, meanwhile: func() {
				if c.rival { // An equal value does not make the write ours.
					must(direct.Put(ctx, key, value))
				}
			}}
			b := &Broker{writeTimes: newWriteTimes(), streams: streams}
			b.current.Store(&connection{conn: s.conn(), js: server})
			b.connected.Store(true)
			slow := b.Bucket(wire.ConfigBucket)
			var old, seq uint64
			if c.operation != "create" {
				old = must(direct.Put(ctx, key, []byte("old")))
			}
			var err error
			switch c.operation {
			case "put":
				seq, err = slow.Put(ctx, key, value)
			case "create":
				seq, err = slow.Create(ctx, key, value)
			case "update":
				seq, err = slow.Update(ctx, key, value, old)
			case "delete":
				err = slow.DeleteAt(ctx, key, old)
			}
			if !errors.Is(err, c.want) {
				t.Fatalf("got %v, want %v", err, c.want)
			}
			entries := must(direct.History(ctx, key))
			var history []string
			for _, e := range entries {
				history = append(history, string(e.Value))
			}
			if !slices.Equal(history, c.history) {
				t.Fatalf("the history is %q, want %q", history, c.history)
			}
			if want := entries[slices.IndexFunc(entries, func(e kv.Entry) bool { return e.Seq > old })].Seq; err == nil && c.operation != "delete" && seq != want {
				t.Errorf("got sequence %d, want %d", seq, want)
			}
		})
	}
}
