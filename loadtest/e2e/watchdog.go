package e2e

import (
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"time"
)

const (
	// watchdogPatience is the real time that one virtual second may take. Computing takes no virtual
	// time, and the largest configuration needs 20 s of an idle processor.
	watchdogPatience = 5 * time.Minute
	// watchdogStep is the most that one look adds to that time. A process with a low priority looks
	// rarely on a busy machine, so its wait for a processor does not count.
	watchdogStep = 20 * time.Millisecond
)

// watchdog ends the process if virtual time stands still, because no timeout in a bubble fires then.
type watchdog struct {
	advanced atomic.Bool
	stopped  chan struct{}
}

// startWatchdog must be called outside the bubble.
func startWatchdog(test string) *watchdog {
	w := &watchdog{stopped: make(chan struct{})}
	var stalled time.Duration
	go every(watchdogStep, w.stopped, func() {
		stalled += watchdogStep
		if w.advanced.Swap(false) {
			stalled = 0
		}
		if stalled >= watchdogPatience {
			debug.SetTraceback("all")
			panic(fmt.Sprintf("%s: virtual time has not advanced by a second in %v; look below for a goroutine "+
				"of the bubble that is not marked durable: it loops, or waits for a mutex or a real socket", test, watchdogPatience))
		}
	})
	return w
}

// follow must be called inside the bubble.
func (w *watchdog) follow(t *testing.T) {
	ended := make(chan struct{})
	t.Cleanup(func() { close(ended) })
	go every(time.Second, ended, func() { w.advanced.Store(true) })
}

func (w *watchdog) stop() { close(w.stopped) }

func every(interval time.Duration, end <-chan struct{}, do func()) {
	for {
		select {
		case <-end:
			return
		case <-time.After(interval):
			do()
		}
	}
}
