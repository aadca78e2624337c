package status

import (
	"maps"
	"slices"
	"time"
)

// certificateNotice is how long before a certificate expires the status lists it.
const certificateNotice = 14 * 24 * time.Hour

// CertificateAdvice has an entry for each certificate that has expired, or will within two weeks.
// owner is a node or a controller, and expiry has its certificates by name.
func CertificateAdvice(now time.Time, owner string, expiry map[string]time.Time) (all []Problem) {
	for _, name := range slices.Sorted(maps.Keys(expiry)) {
		if expiry[name].Sub(now) > certificateNotice {
			continue
		}
		p := NewAdvice("certificate_expires", owner+"/"+name)
		p.Detail = expiry[name].UTC().Format(time.RFC3339)
		all = append(all, p)
	}
	return all
}
