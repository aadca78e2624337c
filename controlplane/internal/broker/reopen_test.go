package broker

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/shared/testkit/waittest"
	"apiproxy.internal/shared/wire"
)

// An overlong control line is one of the errors after which the library does not reconnect.
func TestClosedConnectionIsReplaced(t *testing.T) {
	for _, kind := range []string{"external", "embedded"} {
		t.Run(kind, func(t *testing.T) {
			states, reports := make(chan bool, 100), make(chan string, 100)
			opts := Options{Listen: "127.0.0.1:0", Secret: secret, OnState: func(connected bool) { states <- connected }}
			if kind == "external" {
				opts.Listen, opts.URL, opts.Secret = "", external(t, exampleOptions(t)).ClientURL(), controllerSecret
			}
			s := open(t, opts)
			if err := s.OnReport(func(node string, _ []byte) { reports <- node }); err != nil {
				t.Fatal(err)
			}
			n := s.node("node-1")
			for range 2 {
				old := s.conn()
				_ = old.Publish(strings.Repeat("x", 100_000), nil)
				if <-states || !<-states || !old.IsClosed() {
					t.Fatalf("the connection was not lost and replaced:\n%s", s.logged())
				}
				must(s.Bucket(wire.ConfigBucket).Put(within(t), "k", []byte("1")))
				must(s.Bucket(wire.ConfigBucket).Get(within(t), "k"))
				_ = n.Publish(wire.ReportSubject("node-1"), []byte("x"))
				expect(t, reports, "node-1")
			}
			if !strings.Contains(strings.ToLower(s.logged()), "opening another\" error=\"nats: maximum control line exceeded") {
				t.Errorf("the log lacks the reason:\n%s", s.logged())
			}
		})
	}
}

func TestUnsentRequestsLeaveNothingBehind(t *testing.T) {
	opts := exampleOptions(t)
	opts.MaxPayload = 64 << 10
	server := external(t, opts)
	s := open(t, Options{URL: server.ClientURL(), Secret: controllerSecret})
	ctx, k := within(t), s.Bucket(wire.ConfigBucket)
	const rounds = 100
	for range rounds {
		if _, err := k.Put(ctx, "k", make([]byte, opts.MaxPayload+1)); !errors.Is(err, kv.ErrTooLarge) {
			t.Fatalf("a value beyond max_payload: %v", err)
		}
	}
	server.Shutdown()
	waittest.Until(t, "the connection is lost", func() bool { return !s.Connected() })
	for name, request := range map[string]func() error{
		"get":     func() error { _, err := k.Get(ctx, "k"); return err },
		"put":     func() error { _, err := k.Put(ctx, "k", nil); return err },
		"list":    func() error { _, err := k.List(ctx, ">"); return err },
		"history": func() error { _, err := k.History(ctx, "k"); return err },
		"changed": func() error { _, err := k.Changed(ctx); return err },
		"stores":  func() error { _, err := s.Stores(ctx); return err },
		"ask":     func() error { _, err := s.Ask(ctx, "node-1", nil); return err },
		"buckets": func() error { return s.ensureBuckets(ctx) },
	} {
		for range rounds {
			if err := request(); !errors.Is(err, kv.ErrUnavailable) {
				t.Fatalf("%s: %v", name, err)
			}
			s.Gossip(ctx)
		}
	}
	// The library has no accessor for its open requests. A probe of the shared cache may have met the shutdown.
	if n := reflect.ValueOf(s.conn()).Elem().FieldByName("respMap").Len(); n >= rounds {
		t.Errorf("the library keeps %d requests", n)
	}
}
