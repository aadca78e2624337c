//go:build docker

package docker

import (
	"flag"
	"strings"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
)

var warmUp = flag.Duration("warm-up", time.Minute, "how long the stack serves requests before its first rollout")

// shippedLimits is one backend that stays well within per_ip. The requests before the rollout are
// many times the burst, so the address would be locked out if a node charged them late.
func (s *stack) shippedLimits() {
	const rate = 40
	before := int64(rate * warmUp.Seconds())
	l := startLoadAt(s.t, s.proxy, rate)
	s.typos()
	rig.Poll(s.t.Context(), *warmUp+time.Minute, 100*time.Millisecond, func() bool { return int64(l.Completed()) >= before })
	out := s.run("make", "rollout", "BUILD=no")
	if strings.Contains(out, outdatedController) {
		s.t.Errorf("no variable of the controller has changed:\n%s", out)
	}
	for _, nodes := range []int{4, 1} {
		s.scale(nodes)
		s.answering(nodes)
	}
	l.end(before)
	if l.limited > 0 {
		s.t.Errorf("%d requests got 429 within the shipped limits", l.limited)
	}
}

// prepareHeavyLoad raises per_ip, because one address sends the whole load of the later stages.
func (s *stack) prepareHeavyLoad() {
	s.edit(configFile, "per_ip: .*", "per_ip: {rate: 10000, burst: 20000}")
	s.reload()
	s.scale(3)
	s.answering(3)
}
