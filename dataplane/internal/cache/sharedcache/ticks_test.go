package sharedcache

import (
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/cache/tier"
)

func TestAClaimIsRenewedAfterAnIdleTime(t *testing.T) {
	const step = 50 * time.Millisecond
	for pause := step; pause < 3*time.Second; pause += step {
		test(t, func(t *testing.T, s *stage) {
			time.Sleep(pause) // virtual
			s.claim(key("x"))
			for held := step; held < 3*tier.ClaimTime; held += step {
				time.Sleep(step) // virtual
				got := s.claim(key("x"))
				if got != tier.Asking {
					t.Fatalf("after a pause of %v, a claim of age %v is %q", pause, held, got)
				}
			}
		})
	}
}
