package wire

import "time"

// ProbeWait is how long a breaker stays open after so many failed probes in a row. It doubles from
// first up to timeout, and is always timeout if first is 0. Nodes and the leader must agree on it.
func ProbeWait(first, timeout time.Duration, failedProbes int) time.Duration {
	if first <= 0 {
		return timeout
	}
	wait := first
	for ; failedProbes > 0 && wait < timeout; failedProbes-- {
		wait *= 2
	}
	return min(wait, timeout)
}
