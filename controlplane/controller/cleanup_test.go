package controller

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

func TestForgottenNodesLeaveNothing(t *testing.T) {
	c := startController(t, options(t, t.TempDir()))
	members := c.broker.Bucket(wire.MembersBucket)
	expect := func(when string, want ...string) {
		t.Helper()
		if keys, err := members.Keys(t.Context()); err != nil || !slices.Equal(keys, want) {
			t.Fatalf("%s: keys %q, want %q; %v", when, keys, want, err)
		}
	}
	for _, id := range []string{"stays", "pod", "pod"} {
		c.effects.WriteMember(wire.Member{Head: wire.Now(), Node: id, Incarnation: "1", State: status.Live, Epoch: 1})
	}
	c.effects.DropMember("pod", 1)
	c.flush()
	expect("after a node was forgotten", "stays")

	before := get(t, c, wire.MembersBucket, "stays")
	for i := range 5 {
		if err := members.Delete(t.Context(), fmt.Sprint("of-0-6-0-", i)); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.cleanUp(t.Context(), time.Now(), time.Now()); err != nil {
		t.Fatal(err)
	}
	expect("after the clean-up", "stays")
	if after := get(t, c, wire.MembersBucket, "stays"); after != before {
		t.Errorf("the entry has changed from %s to %s", before, after)
	}
}

func TestAStartWithAFutureDateDeletesNoUsage(t *testing.T) {
	c := startController(t, options(t, t.TempDir()))
	days := c.broker.Bucket(wire.DaysBucket)
	today := time.Now().UTC().Format(time.DateOnly)
	if _, err := days.Put(t.Context(), today, []byte("{}")); err != nil {
		t.Fatal(err)
	}
	began := time.Now().AddDate(2, 0, 0)
	for _, step := range []struct {
		after time.Duration
		stays bool
	}{{firstCleanUp, true}, {cleanUpEvery, false}} {
		if err := c.cleanUp(t.Context(), began, began.Add(step.after)); err != nil {
			t.Fatal(err)
		}
		if keys, _ := days.Keys(t.Context()); slices.Contains(keys, today) != step.stays {
			t.Errorf("after %v the days are %q", step.after, keys)
		}
	}
}
