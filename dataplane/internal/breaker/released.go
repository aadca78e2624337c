package breaker

import (
	"hash/crc32"
	"slices"
	"strings"
)

// This file has the methods that exist only for programs that use simapi.Breaker.

// maxRoutesInSet is the size of a full Routes.
const maxRoutesInSet = 16

// Routes is a set of routes, as hashes that are joined by "+". The zero value is empty.
type Routes string

// With returns the set with one more route, unless it is full.
func (r Routes) With(route []byte) Routes {
	hash := hex(crc32.ChecksumIEEE(route))
	if r == "" {
		return Routes(hash)
	}
	hashes := strings.Split(string(r), "+")
	if len(hashes) >= maxRoutesInSet || slices.Contains(hashes, hash) {
		return r
	}
	return r + "+" + Routes(hash)
}

// ForRoutes returns a permit whose failure counts only if its route has not failed since the last success.
func (p Permit) ForRoutes(routes Routes) Permit {
	if routes != "" {
		_, target := p.splitEntry()
		p.entry = string(routes) + "/" + target
	}
	return p
}

// Refused has no effect. Blame keeps a failing route from taking the probes.
func (*Breaker) Refused(Routes) {}

// Failed is CountFailure for a failure that is no timeout.
func (b *Blame) Failed(now int64, r *Request) (isNew, mayRetry bool) {
	isNew, ban := CountFailure(b, now, r, false)
	return isNew, !ban.Applies
}
