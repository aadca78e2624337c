package broker

import (
	"context"
	"errors"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/shared/testkit/porttest"
	"apiproxy.internal/shared/testkit/waittest"
	"apiproxy.internal/shared/wire"
)

// TestBrokenStore: a store that can write no more is recovered, at the same address,
// without losing what it has acknowledged.
func TestBrokenStore(t *testing.T) {
	s := open(t, Options{Listen: porttest.Addr(t), Secret: secret})
	ctx := within(t)
	cfg := s.Bucket(wire.ConfigBucket)
	must(cfg.Put(ctx, "k", []byte("v")))
	addr := s.Addr()
	before := s.server.current()

	if err := before.ShutdownJetStream(); err != nil { // as the server does when it runs out of space
		t.Fatal(err)
	}
	if _, err := cfg.Put(ctx, "k", []byte("x")); !errors.Is(err, kv.ErrFull) {
		t.Fatalf("a write to a broken store: %v", err)
	}
	waittest.Until(t, "the server is another one and writes work", func() bool {
		brief, cancel := context.WithTimeout(ctx, time.Second) // a server that ends may never answer
		defer cancel()
		_, err := cfg.Put(brief, "k", []byte("w"))
		return err == nil && s.server.current() != before
	})
	if s.Addr() != addr {
		t.Fatalf("at %s, it was at %s", s.Addr(), addr)
	}
	history, err := cfg.History(ctx, "k")
	if err != nil || string(history[0].Value) != "v" {
		t.Fatalf("%+v %v", history, err)
	}
	s.node("node-1")
}
