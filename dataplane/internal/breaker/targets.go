package breaker

import (
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
)

// maxTargets is how many targets of consecutive failures are remembered. Further ones always count.
const maxTargets = 32

// ForTarget returns a permit whose failure counts only if that target has not failed since the last
// success. One page that is broken is no outage, however often it is requested.
func (p Permit) ForTarget(target []byte) Permit {
	p.target = max(crc32.ChecksumIEEE(target), 1)
	return p
}

// repeatsLocked notes the target of a failure, and reports whether it has been counted already.
// A failed probe always counts.
func (b *Breaker) repeatsLocked(p Permit) bool {
	if b.failures == 0 {
		b.targets = b.targets[:0]
	}
	if p.target == 0 || p.IsProbe() {
		return false
	}
	if slices.Contains(b.targets, p.target) {
		return true
	}
	if len(b.targets) < maxTargets {
		b.targets = append(b.targets, p.target)
	}
	return false
}

// listTargetsLocked writes the targets for wire.FailedTargets.
func (b *Breaker) listTargetsLocked() string {
	if b.failures == 0 {
		return ""
	}
	var list []string
	for _, target := range b.targets {
		list = append(list, strconv.FormatUint(uint64(target), 16))
	}
	return strings.Join(list, " ")
}
