package store

import (
	"reflect"
	"testing"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

func TestOnlyCurrentBoundsAreTrusted(t *testing.T) {
	s := newTestStore(t)
	want := func(when string, bounds *wire.Bounds) {
		t.Helper()
		all, err := s.Members(t.Context())
		if err != nil || len(all) != 1 {
			t.Fatalf("%s: %+v, %v", when, all, err)
		}
		if !reflect.DeepEqual(all[0].Bounds, bounds) {
			t.Errorf("%s: %+v, want %+v", when, all[0].Bounds, bounds)
		}
	}
	write := func(rate int64) *wire.Bounds {
		m := wire.Member{Head: wire.Now(), Node: "a", Incarnation: "1", State: status.Live, Epoch: 1,
			Bounds: &wire.Bounds{Limits: map[string]wire.Bound{"global": {Rate: rate, Usual: quota.Token, Hold: quota.DefaultHold}}}}
		s.put(t, wire.MembersBucket, "a", wire.EncodeAt(wire.MembersBucket, "a", m))
		return m.Bounds
	}
	nextEpoch := func() {
		if _, err := s.NextEpoch(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
	}
	bounds := write(5)
	nextEpoch()
	want("after a leader that wrote nothing", bounds)

	write(-5)
	want("after damage", &wire.Bounds{Unknown: quota.DefaultHold})

	// A release grants shares without rewriting the entry.
	s.put(t, wire.ConfigBucket, wire.EpochKey, wire.EncodeAt(wire.ConfigBucket, wire.EpochKey, wire.Epoch{Head: wire.Now(), Epoch: 3}))
	want("after a rollback", nil)
	nextEpoch()
	want("one leader later", nil)
}
