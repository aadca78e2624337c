package controller

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/events"
	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/controlplane/internal/store"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit/waittest"
	"apiproxy.internal/shared/wire"
)

func put(t *testing.T, c *supervised, bucket, key, value string) {
	t.Helper()
	if _, err := c.broker.Bucket(bucket).Put(context.Background(), key, []byte(value)); err != nil {
		t.Fatal(err)
	}
}

func get(t *testing.T, c *supervised, bucket, key string) string {
	t.Helper()
	e, err := c.broker.Bucket(bucket).Get(context.Background(), key)
	if err != nil {
		t.Fatal(bucket, key, err)
	}
	return string(e.Value)
}

// told waits for an event about a key.
func told(t *testing.T, listen <-chan events.Event, key string) {
	t.Helper()
	for deadline := time.After(time.Minute); ; {
		select {
		case e := <-listen:
			if e.Name == events.StoreDamaged && strings.Contains(string(e.Data), `"key":"`+key+`"`) {
				return
			}
		case <-deadline:
			t.Fatalf("nobody was told of %s", key)
		}
	}
}

// What no controller wrote at the key of the leadership ends nobody's: the leader
// writes its own again, and tells. Another leader's value does: see
// TestOutrankedByALeader.
func TestLeadershipOverwritten(t *testing.T) {
	c := startController(t, options(t, t.TempDir()))
	listen, cancel := c.hub.Subscribe(0)
	defer cancel()
	for _, value := range []string{
		`{"type":"io.nats.jetstream.api.v1.account_info_response"}`, "", get(t, c, wire.ConfigBucket, wire.ConfigKey),
		get(t, c, wire.ConfigBucket, wire.EpochKey), `{"v":1,"epoch":7}`,
	} {
		put(t, c, wire.ControlBucket, wire.LeaderKey, value)
		told(t, listen, wire.LeaderKey)
		waittest.Until(t, fmt.Sprintf("after %q the leader writes its own", value), func() bool {
			return strings.Contains(get(t, c, wire.ControlBucket, wire.LeaderKey), c.incarnation)
		})
	}
	// Its own value of another time, as after a renewal that was not answered.
	put(t, c, wire.ControlBucket, wire.LeaderKey, get(t, c, wire.ControlBucket, wire.LeaderKey))
	if err := c.confirm(c.running); err != nil {
		t.Error(err)
	}
	select {
	case err := <-c.failed:
		t.Fatal(err)
	default:
	}
}

// A member whose entry cannot be used is put back as it was. Where that is not
// known any more it counts as one that may hold something.
func TestDamagedMember(t *testing.T) {
	c := startController(t, options(t, t.TempDir()))
	ctx := context.Background()
	alive, err := net.Listen("tcp", "127.0.0.1:0") // the leader asks there before it takes a silent node for dead
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = alive.Close() }()
	address := alive.Addr().String()
	stats := &wire.Stats{Address: address, Version: "v1"}
	for _, id := range []string{"a", "b"} {
		c.ask(func(l *leader.Leader, now time.Time) {
			l.Report(now, id, wire.Report{Head: wire.Now(), Node: id, Incarnation: "1", Nonce: 1, State: status.Live, Stats: stats})
		})
	}
	for _, id := range []string{"a", "b"} {
		waittest.Until(t, id+" is a member", func() bool {
			_, err := c.broker.Bucket(wire.MembersBucket).Get(ctx, id)
			return err == nil
		})
	}
	before := get(t, c, wire.MembersBucket, "a")
	listen, cancel := c.hub.Subscribe(0)
	defer cancel()
	check := func(what string, want wire.Member) {
		t.Helper()
		members, err := c.store.Members(ctx)
		if err != nil || len(members) != 2 {
			t.Fatalf("%s: %+v, %v", what, members, err)
		}
		for _, m := range members {
			want.Time = m.Time
			if m.Node == "a" && !reflect.DeepEqual(m, want) {
				t.Errorf("%s: %+v, want %+v", what, m, want)
			}
		}
		told(t, listen, "a")
		m, err := wire.DecodeAt[wire.Member](wire.MembersBucket, "a", []byte(get(t, c, wire.MembersBucket, "a")))
		if want.Time = m.Time; err != nil || !reflect.DeepEqual(m, want) {
			t.Errorf("%s: %+v, %v is stored", what, m, err)
		}
	}
	known := wire.Member{Head: wire.Now(), Node: "a", Incarnation: "1", Address: address, Version: "v1", State: status.Live, Epoch: 1}
	stored, err := wire.DecodeAt[wire.Member](wire.MembersBucket, "a", []byte(before))
	if err != nil {
		t.Fatal(err)
	}
	known.Bounds = stored.Bounds.Outdated()
	for what, value := range map[string]string{
		"garbage": "garbage", "the entry of another": get(t, c, wire.MembersBucket, "b"),
		"one without a name":        strings.Replace(before, `"key":"members/a",`, "", 1),
		"one that tells of another": string(wire.EncodeAt(wire.MembersBucket, "a", wire.Member{Head: wire.Now(), Node: "b", Incarnation: "1", State: status.Gone, Reason: "left"})),
	} {
		put(t, c, wire.MembersBucket, "a", value)
		check(what, known)
	}
	for range 20 {
		put(t, c, wire.MembersBucket, "a", "garbage")
	}
	check("more garbage than history", wire.Member{Head: wire.Now(), Node: "a", Incarnation: store.UnknownIncarnation, State: status.Live})
	put(t, c, wire.MembersBucket, "a", `{"v":2}`)
	if _, err := c.store.Members(ctx); err == nil {
		t.Error("an entry of a newer program is passed over")
	}
	put(t, c, wire.BreakerBucket, "zerion", "garbage")
	if all, err := c.store.Breakers(ctx); err != nil || len(all) != 0 {
		t.Errorf("%+v, %v", all, err)
	}
	told(t, listen, "zerion")
}

// NATS has lost its data and the file copy is left: nodes that no list knows may hold
// shares, which a leader must not give away at once.
func TestLostStore(t *testing.T) {
	dir := t.TempDir()
	c := startController(t, options(t, dir))
	if err := c.Stop(context.Background()); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(dir, "nats")); err != nil {
		t.Fatal(err)
	}
	c, err := newSupervised(options(t, dir))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Stop(context.Background()) }()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := errors.Join(c.connect(ctx), c.openStore(ctx)); err != nil {
		t.Fatal(err)
	}
	for _, lost := range []bool{true, false} {
		if r, err := c.store.Restore(ctx, 0); err != nil || r.Lost != lost {
			t.Errorf("epoch %d: lost %v, %v; want %v", r.Epoch, r.Lost, err, lost)
		}
	}
}
