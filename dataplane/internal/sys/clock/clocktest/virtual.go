// Package clocktest runs tests in virtual time.
package clocktest

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

// oneAtATime keeps parallel tests from restoring each other's number of processors.
var oneAtATime sync.Mutex

// Virtual is synctest.Test, but uses one processor under the race detector. All timers of a bubble
// share one detector context, which crashes if two threads fire them at once: go.dev/issue/78156.
func Virtual(t *testing.T, test func(*testing.T)) {
	t.Helper()
	if raceDetector {
		oneAtATime.Lock()
		defer oneAtATime.Unlock()
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	}
	synctest.Test(t, test)
}
