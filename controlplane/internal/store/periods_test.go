package store

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/kv/kvtest"
	"apiproxy.internal/shared/quota"
)

func TestBurstOfPeriodWritesIsQueued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun atomic.Int64
		synced := make(chan struct{})
		bucket := &kvtest.Memory{Fail: func(string, string) error {
			begun.Add(1)
			<-synced
			return nil
		}}
		s := New(nil, func(string) kv.Bucket { return bucket }, slog.New(slog.DiscardHandler), nil)
		var writes sync.WaitGroup
		for i := range 3 * maxPeriodWrites {
			writes.Go(func() {
				found, err := s.WritePeriod(t.Context(), fmt.Sprint("w", i), quota.PeriodRecord{Number: 1}, 0)
				if err != nil || found.Seq == 0 {
					t.Errorf("write %d: %+v, %v", i, found, err)
				}
			})
		}
		synctest.Wait()
		if n := begun.Load(); n != maxPeriodWrites {
			t.Errorf("%d writes are in flight, want %d", n, maxPeriodWrites)
		}
		close(synced)
		writes.Wait()
	})
}
