package sharedcache

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/dataplane/internal/cache/tier/tiertest"
	"apiproxy.internal/dataplane/internal/sys/clock/clocktest"
)

// A write waits for the other nodes, but only once for one that is gone.
func TestAwaitChanges(t *testing.T) {
	clocktest.Virtual(t, func(t *testing.T) {
		const wait = 20 * time.Millisecond
		store := new(tiertest.Memory)
		var dropped []string
		open := func(name string) *Cache {
			defer synctest.Wait()
			return New(store, Options{
				Wait: wait, Write: time.Second, Clock: func() int64 { return time.Now().UnixNano() }, Tell: func(bool, error) {},
				Leaks:      func(text []byte) bool { return string(text) == "secret" },
				Invalidate: func(resource []byte) { dropped = append(dropped, name+" "+string(resource)) },
			})
		}
		a, b := open("a"), open("b")
		defer a.Close()
		write := func(resource string, want time.Duration) {
			t.Helper()
			began := time.Now()
			a.Changed(tier.ChangeKey("", []byte(resource)), []byte(resource))
			a.AwaitChanges()
			if took := time.Since(began); took != want {
				t.Errorf("%s took %v, want %v", resource, took, want)
			}
		}
		for _, malformed := range []string{"", "n", "aAAAAAAAAAAAAAAAA1", "sAAAAAAA .AAAAAAA12345678", "?AAAAAAAAAAAAAAAA12345678"} {
			a.receive([]byte(malformed))
		}
		write("x", 0)
		write("secret", 0)
		if !slices.Equal(dropped, []string{"b x"}) {
			t.Errorf("dropped: %q", dropped)
		}
		b.Close()
		write("y", wait)
		write("z", 0)
		store.Fail(tiertest.Hang)
		write("hangs", wait)
	})
}
