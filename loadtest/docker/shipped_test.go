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
	rig.Poll(s.t.Context(), *warmUp+time.Minute, 100*time.Millisecond, func() bool { return int64(l.Completed()) >= before })
	s.env = append(s.env, "BUILD=no")
	s.t.Log(s.run("make", "rollout"))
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
	demo := s.read("deploy/config/demo.yaml")
	s.write("deploy/config/demo.yaml", strings.Replace(demo, "per_ip:       {rate: 100, burst: 200", "per_ip:       {rate: 10000, burst: 20000", 1))
	s.reload()
	s.scale(3)
	s.answering(3)
}
