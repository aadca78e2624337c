// Package waittest lets the tests of all modules wait for a state that spreads.
package waittest

import (
	"testing"
	"time"
)

// Until polls a condition. After a minute it ends the test, and prints the event and the states.
// The deadline is generous, because a correct program may be slow on a busy machine.
func Until(t testing.TB, event string, ok func() bool, states ...func() string) {
	t.Helper()
	// The pauses grow, because in virtual time a wait costs only the CPU time of its checks.
	const shortest, longest = 5 * time.Millisecond, 250 * time.Millisecond
	for began := time.Now(); time.Since(began) < time.Minute; {
		if ok() {
			return
		}
		<-time.After(min(shortest+time.Since(began)/8, longest))
	}
	for _, state := range states {
		if state != nil {
			t.Log("the last state:\n" + state())
		}
	}
	t.Fatalf("waited in vain for: %s", event)
}
