package configstore

import (
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/kv/kvtest"
	"apiproxy.internal/controlplane/internal/store/stored"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

// The file copy replaces only a record that is older than its own.
func TestRestorePeriods(t *testing.T) {
	const window = "w"
	end := time.Now().Add(time.Hour)
	record := func(reserved, corrected int64) []byte {
		r := quota.PeriodRecord{Number: 1, End: end, Reserved: reserved, Corrected: corrected}
		return wire.EncodeAt(wire.PeriodsBucket, window, wire.Period{Head: wire.Now(), PeriodRecord: r})
	}
	garbage := []byte("garbage")
	for name, row := range map[string]struct {
		history  [][]byte
		reserved int64
		reports  int
	}{
		"missing":                {nil, 5, 0},
		"older":                  {[][]byte{record(2, 0)}, 5, 0},
		"later":                  {[][]byte{record(7, 0)}, 7, 0},
		"corrected since":        {[][]byte{record(2, 1)}, 2, 0},
		"damaged after an older": {[][]byte{record(2, 0), garbage}, 5, 1},
		"damaged after a later":  {[][]byte{record(7, 0), garbage}, 7, 0},
	} {
		t.Run(name, func(t *testing.T) {
			reports := 0
			o := Options{Bucket: &kvtest.Memory{}, DataDir: t.TempDir(), Now: time.Now, OnDamage: func(d Damage) {
				if d.Bucket == wire.PeriodsBucket {
					reports++
				}
			}}
			open := func(history ...[]byte) *Store {
				o.Periods = &kvtest.Memory{}
				for _, value := range history {
					o.Periods.Put(t.Context(), window, value)
				}
				s, err := Open(t.Context(), o)
				if err != nil {
					t.Fatal(err)
				}
				return s
			}
			if err := open(record(5, 0)).MirrorPeriods(t.Context()); err != nil {
				t.Fatal(err)
			}
			s := open(row.history...)
			got, _, err := stored.Before(t.Context(), s.periods(), window, stored.Decode[wire.Period])
			if err != nil || got.Reserved != row.reserved || reports != row.reports {
				t.Errorf("reserved %d, %d reports, %v; want %d, %d", got.Reserved, reports, err, row.reserved, row.reports)
			}
		})
	}
}
