package breaker

import (
	"testing"
	"time"
)

func TestFailuresOfOneRouteCountOnce(t *testing.T) {
	for routes, want := range map[string]bool{"aaaaaaaaaa": false, "aaaabcd": false, "aaaabcde": true} {
		b := New(Config{FailureThreshold: 5, Timeout: time.Minute})
		opened := false
		for _, route := range []byte(routes) {
			permit, _, _, _ := b.Acquire(1)
			opened = b.Done(1, permit.ForRoutes(Routes("").With([]byte{route})), Failure).Changed()
		}
		if opened != want {
			t.Errorf("failures of the routes %s: opened is %v", routes, opened)
		}
	}
}

func TestRoutesAndTargetCombineInEitherOrder(t *testing.T) {
	routes := Routes("").With([]byte("a")).With([]byte("b")).With([]byte("a"))
	const want = "e8b7be43+71beeff9/6b9df6f"
	for _, permit := range []Permit{
		Permit{}.ForRoutes(routes).ForTarget([]byte("c")),
		Permit{}.ForTarget([]byte("c")).ForRoutes(routes),
	} {
		if permit.entry != want {
			t.Errorf("got %q, want %q", permit.entry, want)
		}
	}
}
