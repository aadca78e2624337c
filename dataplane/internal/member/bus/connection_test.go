package bus

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/shared/testkit/porttest"
	"apiproxy.internal/shared/testkit/waittest"
	"apiproxy.internal/shared/wire"
)

// closeByServer provokes one of the errors after which the library does not reconnect.
func closeByServer(t *testing.T, b *Bus) {
	t.Helper()
	old := b.conn()
	_ = old.Publish(strings.Repeat("x", 100_000), nil)
	waittest.Until(t, "the server has closed the connection", old.IsClosed, func() string { return old.Status().String() })
}

// sendUntilHeard repeats a message, because a subscription may be on its way.
func sendUntilHeard(t *testing.T, url, subject string, message []byte, heard *atomic.Int64) {
	t.Helper()
	nc, err := nats.Connect(url)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	heard.Store(0)
	waittest.Until(t, "a message to "+subject+" arrives", func() bool {
		return nc.Publish(subject, message) == nil && heard.Load() > 0
	}, func() string { return "none has" })
}

func TestClosedConnectionIsReplaced(t *testing.T) {
	url := startNATS(t)
	var h heard
	var answers, gossip atomic.Int64
	o := h.options(url)
	o.Answer = func(wire.Answer) { answers.Add(1) }
	o.Gossip = func(all []wire.Gossip) { gossip.Add(int64(len(all))) }
	b := New(o)
	if err := b.Connect(); err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	b.ListenToGossip(true)
	for round := range 3 {
		if round > 0 {
			closeByServer(t, b)
		}
		sendUntilHeard(t, url, wire.AnswerSubject("n1"), []byte(goodAnswer), &answers)
		sendUntilHeard(t, url, wire.KeySubject(wire.GossipBucket, "n2"), wire.EncodeAt(wire.GossipBucket, "n2", wire.Gossip{V: wire.Version, Node: "n2"}), &gossip)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if told := strings.ToLower(fmt.Sprint(h.troubles)); !b.Connected() || !strings.Contains(told, "opening another: nats: maximum control line") {
		t.Errorf("connected: %v; told: %s", b.Connected(), told)
	}
}

func TestClosedCacheConnectionIsReplaced(t *testing.T) {
	url := startNATS(t)
	s, err := OpenTier(Options{URL: url, Node: "n1", Key: fixedKey("")})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var invalidations atomic.Int64
	s.Listen("id", func([]byte) { invalidations.Add(1) }, func() {})
	for round := range 3 {
		if round > 0 {
			closeByServer(t, s.bus)
		}
		waittest.Until(t, "the shared cache responds", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err = s.Get(ctx, nil)
			return err == nil
		}, func() string { return err.Error() })
		sendUntilHeard(t, url, wire.InvalidateSubject(tier.AllNodes), []byte{1}, &invalidations)
	}
}

func TestReadsWithoutConnectionLeaveNothingBehind(t *testing.T) {
	b := New(new(heard).options(fmt.Sprint("nats://127.0.0.1:", porttest.Port(t))))
	if err := b.Connect(); err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	b.readGossip(t.Context())
	if _, err := b.Member(t.Context()); err == nil || b.Fetch(t.Context()) == nil || b.fetchBreakers(t.Context()) == nil {
		t.Error("a read succeeded without a server")
	}
	// The library has no accessor for its open requests.
	if n := reflect.ValueOf(b.conn().Conn).Elem().FieldByName("respMap").Len(); n > 0 {
		t.Errorf("the library keeps %d requests", n)
	}
}
