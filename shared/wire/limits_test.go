package wire

import (
	"math"
	"reflect"
	"strconv"
	"testing"

	"apiproxy.internal/shared/quota"
)

var usualReport = quota.Report{
	Term: 1 << 40, Seq: 300, Nonce: 1e17, Received: quota.Sum{Rate: math.MaxUint64, Capacity: 23, Tokens: 24}, Returned: quota.Sum{Rate: 4, Capacity: 5, Tokens: 1 << 16},
	Level: quota.MaxCapacity, Demand: quota.MaxDemand, Now: 9, Urgent: true, Admitted: 10, Refused: 11, Waited: 12, Owed: 13, Refunded: 14, Steady: true, Postponed: 19,
}

// The scanner reads what the library reads, and refuses what it refuses.
func FuzzLimitReports(f *testing.F) {
	for _, report := range []any{
		usualReport, quota.Report{}, quota.Report{Nonce: -5}, quota.Report{Last: true}, quota.Report{Waits: []int64{1}}, nil, 7,
		map[string]any{"Q": 3}, map[string]any{"new": 1}, map[string]any{"u": false}, map[string]any{"q": 1.5},
		map[string]any{"n": uint64(1 << 63)}, map[string]any{"g": nil}, map[string]any{"g": map[string]int{"z": 1}},
	} {
		f.Add(must(binaryWriter.Marshal(map[string]any{"global": report, "b": usualReport})))
	}
	for _, data := range []string{
		"", "\xa0", "\xf6", "\xa0\x00", "\xa1", "\xbf\xff", "\xbb\xff\xff\xff\xff\xff\xff\xff\xff",
		"\xa2\x61a\xa0\x61a\xa0",          // a limit twice
		"\xa1\x61a\xa2\x61q\x01\x61q\x02", // a field twice
		"\xa1\x61\xff\xa0",                // no UTF-8
	} {
		f.Add([]byte(data))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var want map[string]quota.Report
		var got LimitReports
		err, wantErr := got.UnmarshalCBOR(data), binaryReader.Unmarshal(data, &want)
		if (err == nil) != (wantErr == nil) || err == nil && !reflect.DeepEqual(got, LimitReports(want)) {
			t.Fatalf("%x: %+v, %v; want %+v, %v", data, got, err, want, wantErr)
		}
	})
}

func TestUsualReportsNeedNoReflection(t *testing.T) {
	want := LimitReports{"global": usualReport, "per_provider/a": {}}
	s := scanner{rest: must(binaryWriter.Marshal(want))}
	if got := s.reports(); s.unusual || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, unusual: %v", got, s.unusual)
	}
}

// BenchmarkLimitReports reads those of a node with twenty limits.
func BenchmarkLimitReports(b *testing.B) {
	all := LimitReports{}
	for i := range 20 {
		all["per_provider/"+strconv.Itoa(i)] = usualReport
	}
	data := must(binaryWriter.Marshal(all))
	b.Run("scanner", func(b *testing.B) {
		for b.Loop() {
			_ = binaryReader.Unmarshal(data, new(LimitReports))
		}
	})
	b.Run("library", func(b *testing.B) {
		for b.Loop() {
			_ = binaryReader.Unmarshal(data, new(map[string]quota.Report))
		}
	})
}
