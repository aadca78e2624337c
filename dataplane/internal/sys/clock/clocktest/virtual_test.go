package clocktest

import (
	"runtime"
	"sync"
	"testing"
	"time"
)

// With synctest.Test, this crashes the race detector.
func TestTimersFireOnManyGoroutines(t *testing.T) {
	processors := runtime.GOMAXPROCS(0)
	Virtual(t, func(t *testing.T) {
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				for range 20_000 {
					<-time.After(0)
				}
			})
		}
		all.Wait()
	})
	if got := runtime.GOMAXPROCS(0); got != processors {
		t.Errorf("%d processors are left, want %d", got, processors)
	}
}
