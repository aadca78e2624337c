package status

import (
	"math"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/period"
)

// Pacing says how old the data is that the cache serves so that a window lasts.
type Pacing struct {
	AgeSeconds   float64 `json:"age_seconds" doc:"The maximum age of cached responses under pacing; a longer TTL still applies."`
	Insufficient bool    `json:"insufficient" doc:"True if the quota will run out before it resets despite pacing, either at the recent usage rate or at one request per max_age."`
}

// Minutes is the age, rounded up.
func (p *Pacing) Minutes() int { return int(math.Ceil(p.AgeSeconds / 60)) }

// PacingCommand is the command that turns pacing on. It is empty if the provider has a stretch_ttl,
// or if pacing would do little for the window.
func PacingCommand(doc *config.Document, provider string, w config.Window) string {
	p := doc.Providers[provider]
	if p.StretchTTL != nil || p.JSONRPC != nil || p.CacheMode == config.CacheOff || w.IsShort() || w.Estimated || w.Caller != "" {
		return ""
	}
	return "apiproxy providers set " + provider + " stretch_ttl.auto=true stretch_ttl.max_age=30m"
}

// describePacing adds what pacing does for the window, or how to turn it on.
func (w *Window) describePacing(doc *config.Document, provider string, window config.Window, s period.Status) {
	if s.Limit-s.Used < max(int64(window.Usual), 1) {
		return // No age makes a spent window last.
	}
	if w.Forecast != nil {
		w.PacingCommand = PacingCommand(doc, provider, window)
	}
	if stretch := doc.Providers[provider].StretchTTL; stretch != nil && stretch.Auto && s.Pressure > 0 {
		maxAge := time.Duration(stretch.MaxAge)
		age := s.Pressure.Age(maxAge)
		w.Pacing = &Pacing{AgeSeconds: math.Ceil(age.Seconds()), Insufficient: w.Forecast != nil && !s.Unpaced || s.Spacing > maxAge}
	}
}

// keepDecisivePacing leaves Pacing only at the windows that nodes go by: the tightest one of the
// account that has the most room.
func keepDecisivePacing(accounts []Account) {
	inForce := math.Inf(1)
	for _, a := range accounts {
		if a.State == AccountPaused || a.State == AccountNoKey {
			continue
		}
		oldest := 0.0
		for _, w := range a.Windows {
			if w.Pacing != nil {
				oldest = max(oldest, w.Pacing.AgeSeconds)
			}
		}
		if oldest > 0 || a.State != AccountSpent {
			inForce = min(inForce, oldest)
		}
	}
	for _, a := range accounts {
		for i, w := range a.Windows {
			if w.Pacing != nil && (w.Pacing.AgeSeconds != inForce || a.State == AccountSpent) {
				a.Windows[i].Pacing = nil
			}
		}
	}
}
