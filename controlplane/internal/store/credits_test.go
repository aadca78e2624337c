package store

import (
	"log/slog"
	"os"
	"testing"

	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/wire"
)

func TestCreditsOfAReleaseOpen(t *testing.T) {
	const window = "window/paid/default/month"
	const released = `{"format":{"version":1},"window/paid/default/month":{"writer":"w","period":7,"committed":2000}}`
	s, dir := newTestStore(t), t.TempDir()
	record := quota.PeriodRecord{Number: 7, Reserved: 5000, Writer: "w"}
	s.put(t, wire.PeriodsBucket, window, wire.EncodeAt(wire.PeriodsBucket, window, wire.Period{Head: wire.Now(), PeriodRecord: record}))
	for range 2 { // A crash before the file is removed repeats it.
		if err := os.WriteFile(creditsPath(dir), []byte(released), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := ReturnCredits(t.Context(), dir, s.buckets(wire.PeriodsBucket), slog.New(slog.DiscardHandler)); err != nil {
			t.Fatal(err)
		}
		all, err := s.Periods(t.Context())
		if got := all[window].Record; err != nil || got.Reserved != 5000 || got.Spare != 3000 {
			t.Errorf("want 3000 of 5000 spare: %+v, %v", got, err)
		}
		if _, err := os.Stat(creditsPath(dir)); !os.IsNotExist(err) {
			t.Errorf("the file remains: %v", err)
		}
	}
}
