package status

import (
	"cmp"
	"math"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/wire"
)

// Pacing says how old the data is that the cache serves so that a window lasts.
type Pacing struct {
	AgeSeconds   float64 `json:"age_seconds" doc:"The maximum age of cached responses under pacing; a longer TTL still applies."`
	Insufficient bool    `json:"insufficient" doc:"True if the quota will run out before it resets despite pacing, either at the recent usage rate or at one request per max_age."`

	ServedAgeSeconds *float64 `json:"served_age_seconds,omitempty" doc:"The age of the oldest paced response of the last 15 to 30 minutes; 0 if there was none. Absent until a node reports it."`
	Unreached        string   `json:"unreached,omitempty" enum:"no_cache,must_revalidate,uncached" doc:"Present if the quota will run out and pacing cannot reach a third or more of the recent cost: the main reason."`
	Setting          string   `json:"setting,omitempty" doc:"With unreached: the setting that lets pacing reach this traffic, or that may keep it out of the cache."`
}

// Minutes is the age that was served, rounded up. If nodes do not report it, it is the allowed age.
func (p *Pacing) Minutes() int {
	return int(math.Ceil(*cmp.Or(p.ServedAgeSeconds, &p.AgeSeconds) / 60))
}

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
	if IsSpent(window, s, wire.StoredClosure{}, wire.PeriodRefusal{}) {
		return // No age makes a spent window last.
	}
	if w.Forecast != nil {
		w.PacingCommand = PacingCommand(doc, provider, window)
	}
	if stretch := doc.Providers[provider].StretchTTL; stretch != nil && stretch.Auto && s.Pressure > 0 {
		maxAge := time.Duration(stretch.MaxAge)
		age := s.Pressure.Age(maxAge)
		w.Pacing = &Pacing{AgeSeconds: math.Ceil(age.Seconds()), Insufficient: (w.Forecast != nil && !s.Unpaced) || s.Spacing > maxAge}
	}
}

// describeEffect adds what the nodes report of pacing. Traffic that it cannot reach keeps its forecast.
func (w *Window) describeEffect(effect *wire.Pacing, s period.Status) {
	p := w.Pacing
	if p == nil || effect == nil {
		return
	}
	served := math.Ceil(time.Duration(effect.Age).Seconds())
	p.ServedAgeSeconds = &served
	unreached := effect.NoCache + effect.MustRevalidate + effect.Uncached
	if s.Trend.IsZero() || unreached == 0 || 3*unreached < effect.Paid {
		return
	}
	w.Forecast = Moment(s.Trend)
	p.Insufficient = true
	switch max(effect.NoCache, effect.MustRevalidate, effect.Uncached) {
	case effect.NoCache:
		p.Unreached = "no_cache"
		p.Setting = "cache_lifetimes.ignore_no_cache"
	case effect.MustRevalidate:
		p.Unreached = "must_revalidate"
		p.Setting = "cache_ignore: [must-revalidate]"
	default:
		p.Unreached = "uncached"
		p.Setting = "cache_bypass"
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
