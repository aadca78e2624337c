package admission

import (
	"time"

	"apiproxy.internal/shared/quota"
)

// PacedAge is the age in nanoseconds up to which stored responses are served so that the quota
// lasts, or 0. The usable account with the most room decides, because requests fail over to it.
func (p *Provider) PacedAge(now int64) int64 {
	if !p.StretchTTL.Auto {
		return 0
	}
	least, found := quota.FullPressure, false
	for _, a := range p.Accounts {
		if a.key(now, nil) != nil && !a.IsPaused(now) {
			least = min(least, a.pressure(now))
			found = true
		}
	}
	if !found {
		return 0
	}
	return int64(least.Age(time.Duration(p.StretchTTL.MaxAge)))
}

// pressure is that of the account's tightest window.
func (a *Account) pressure(now int64) (highest quota.Pressure) {
	for _, w := range a.Windows {
		if w.Paced && w.Blocks(now, w.Usual) > 0 {
			return quota.FullPressure
		}
		highest = max(highest, w.Part.Pressure())
	}
	return highest
}
