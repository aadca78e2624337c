package cluster

import (
	"fmt"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

func TestTotalFollowsARenameJustAfterALostStore(t *testing.T) {
	for _, earlier := range []string{"", "accounts: {first: {keys: [{value_env: X}]}}"} {
		for _, delay := range []time.Duration{0, 300 * time.Millisecond, 900 * time.Millisecond, 3 * time.Second} {
			e2e.RunVirtual(t, fmt.Sprint("after ", delay, ", changed before: ", earlier != ""), func(t *testing.T) {
				k := startKeyed(t, "100", soleKey)
				if earlier != "" {
					k.put("wait=20s", earlier)
				}
				for range 21 {
					k.sends("before", "X")
				}
				k.must(k.StopController(t.Context()))
				k.forget(t)
				k.must(k.StartController())
				time.Sleep(delay) // virtual
				k.put("", "accounts: {renamed: {keys: [{value_env: X}]}}")
				time.Sleep(20 * time.Second) // virtual
				k.shows(`renamed:ok:4[2-8][.0-9]*:ok`)
			})
		}
	}
}
