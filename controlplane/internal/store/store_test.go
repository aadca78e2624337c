package store

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/kv/kvtest"
	"apiproxy.internal/controlplane/internal/store/configstore"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/shared/wire"
)

// testStore is a Store over buckets in memory, which records the damage that it reports.
type testStore struct {
	*Store
	reported []string
}

func newTestStore(t *testing.T) *testStore {
	t.Helper()
	all := map[string]*kvtest.Memory{}
	buckets := func(name string) kv.Bucket {
		if all[name] == nil {
			all[name] = &kvtest.Memory{}
		}
		return all[name]
	}
	config, err := configstore.Open(t.Context(), configstore.Options{
		Bucket: buckets(wire.ConfigBucket), Periods: buckets(wire.PeriodsBucket), DataDir: t.TempDir(), Now: time.Now,
	})
	if err != nil {
		t.Fatal(err)
	}
	s := &testStore{}
	s.Store = New(config, buckets, slog.New(slog.DiscardHandler), func(_, _ string, _ error, instead string) {
		s.reported = append(s.reported, instead)
	})
	if _, err := s.Restore(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *testStore) put(t *testing.T, bucket, key string, value []byte) {
	t.Helper()
	if _, err := s.buckets(bucket).Put(t.Context(), key, value); err != nil {
		t.Fatal(err)
	}
}

func TestLoad(t *testing.T) {
	day := func(epoch uint64) []byte {
		return wire.EncodeAt(wire.DaysBucket, "d", wire.Day{Head: wire.Now(), Epoch: epoch})
	}
	garbage := []byte("garbage")
	for name, row := range map[string]struct {
		history  [][]byte
		epoch    uint64
		reported []string
	}{
		"readable":         {[][]byte{garbage, day(1)}, 1, nil},
		"damaged":          {[][]byte{day(1), day(2), garbage, garbage}, 2, []string{"earlier"}},
		"nothing readable": {[][]byte{garbage}, 0, []string{"none"}},
	} {
		s := newTestStore(t)
		for _, value := range row.history {
			s.put(t, wire.DaysBucket, "d", value)
		}
		b := s.bucket(wire.DaysBucket)
		e, err := b.Get(t.Context(), "d")
		if err != nil {
			t.Fatal(err)
		}
		got, found, err := Load(t.Context(), s.Store, b, e, stored.Decode[wire.Day], Fallback{Earlier: "earlier", None: "none"})
		if err != nil || got.Epoch != row.epoch || found != (row.epoch > 0) || !slices.Equal(s.reported, row.reported) {
			t.Errorf("%s: epoch %d, found %v, reported %q, %v", name, got.Epoch, found, s.reported, err)
		}
	}
}
