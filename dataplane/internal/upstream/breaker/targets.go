package breaker

import (
	"hash/crc32"
	"strconv"
	"strings"

	"apiproxy.internal/shared/wire"
)

// maxTargets is how many targets of consecutive failures are remembered. Further ones always count.
const maxTargets = 32

// ForTarget returns a permit whose failure counts only if that target has not failed since the last
// success. One page that is broken is no outage, however often it is requested.
func (p Permit) ForTarget(target []byte) Permit {
	p.entry = hex(crc32.ChecksumIEEE(target))
	return p
}

// ForRequest returns a permit whose failure counts only if neither its route nor its subject has
// failed since the last success.
func (p Permit) ForRequest(r *Request) Permit {
	routes := make([]string, len(r.Routes))
	for i, route := range r.Routes {
		routes[i] = hex(crc32.ChecksumIEEE([]byte(route)))
	}
	p.entry = strings.Join(routes, "+") + "/" + hex(r.Subject)
	return p
}

func hex(hash uint32) string { return strconv.FormatUint(uint64(max(hash, 1)), 16) }

// repeatsLocked notes the target of a failure, and reports whether it has been counted already.
func (b *Breaker) repeatsLocked(p Permit) bool {
	if b.failures == 0 {
		b.targets = b.targets[:0]
	}
	if p.IsProbe() || p.entry == "" {
		return false
	}
	if weigh(b.failures+1, b.listTargetsLocked()+" "+p.entry) <= b.weightLocked() {
		return true
	}
	if len(b.targets) < maxTargets {
		b.targets = append(b.targets, p.entry)
	}
	return false
}

// weightLocked is the number of consecutive failures that count toward the threshold.
func (b *Breaker) weightLocked() int { return weigh(b.failures, b.listTargetsLocked()) }

func weigh(failures int, targets string) int {
	if targets == "" {
		return failures
	}
	failed := wire.FailedTargets{}
	counted := failed.Count(failures, targets, 1)
	return counted + failed.RouteCorrection()
}

// listTargetsLocked writes the targets for wire.FailedTargets.
func (b *Breaker) listTargetsLocked() string {
	if b.failures == 0 {
		return ""
	}
	return strings.Join(b.targets, " ")
}
