package breaker

import (
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
)

// maxRoutes is how many different JSON-RPC methods of one batch are told apart.
const maxRoutes = 16

// Routes is the set of routes that a request uses: that of its path, or its JSON-RPC methods. It
// holds hashes, joined by "+" as in wire.FailedTargets. The zero value is empty.
type Routes string

// With returns the set with one more route, unless it is full.
func (r Routes) With(route []byte) Routes {
	hash := strconv.FormatUint(uint64(crc32.ChecksumIEEE(route)), 16)
	switch {
	case r == "":
		return Routes(hash)
	case r.has(hash), strings.Count(string(r), "+") >= maxRoutes-1:
		return r
	}
	return r + "+" + Routes(hash)
}

func (r Routes) has(hash string) bool { return slices.Contains(r.list(), hash) }

func (r Routes) list() []string { return strings.Split(string(r), "+") }

// within returns those routes that other has too.
func (r Routes) within(other Routes) Routes {
	common := slices.DeleteFunc(r.list(), func(hash string) bool { return !other.has(hash) })
	return Routes(strings.Join(common, "+"))
}

// ForRoutes returns a permit whose failure may be that of its routes alone. The failures of the
// route that has the most count as one, so it takes a second route to open the breaker.
func (p Permit) ForRoutes(routes Routes) Permit {
	p.routes = routes
	return p
}

// suspicion keeps a broken route that is requested often from failing every probe after an outage.
type suspicion struct {
	routes    Routes // Those that the last failed probes had in common.
	othersAsk bool   // A request without them was refused since.
}

// Refused notes the routes of a request that got no permit.
func (b *Breaker) Refused(routes Routes) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if s := &b.suspicion; s.routes.within(routes) != s.routes {
		s.othersAsk = true
	}
}

// excusesProbeLocked reports whether a failed probe leaves the breaker half-open. It does if its
// route has failed the previous probe too, while other requests wait for their turn or have succeeded.
func (b *Breaker) excusesProbeLocked(p Permit) bool {
	s := &b.suspicion
	common := s.routes.within(p.routes)
	if common != "" && common == s.routes && (s.othersAsk || b.successes > 0) {
		return true
	}
	*s = suspicion{routes: common}
	if common == "" {
		s.routes = p.routes
	}
	return false
}
