package status

import (
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/period"
	"apiproxy.internal/shared/wire"
)

// IsSpent reports whether a period refuses requests until it resets. The status, the alerts and the
// webhooks all go by it. closed and refusal are zero if the window has none.
func IsSpent(w config.Window, s period.Status, closed wire.StoredClosure, refusal wire.PeriodRefusal) bool {
	if w.Kind != config.Period {
		return false
	}
	if closed.Reason != "" && closed.Reason != config.MeansSlowDown {
		return true
	}
	needed := max(int64(w.Usual), s.Needed, 1)
	if refusal.At > s.Corrected && s.Used+s.Unavailable > 0 {
		needed = max(needed, refusal.Cost)
	}
	return !s.End.IsZero() && s.Limit-s.Used-s.Unavailable < needed
}

// describeWindow is the window with all that the cluster knows of it.
func (c *Cluster) describeWindow(w config.Window, s period.Status) Window {
	out := describeWindow(w, s)
	out.Spent = IsSpent(w, s, c.Closed[w.Name], c.Refusals[w.Name])
	if by, closed := c.Closed[w.Name]; closed {
		out.Closed = describeClosed(by)
	}
	if out.isLong() && !out.Spent && w.Warn > 0 && s.Used >= int64(w.Warn.Of(w.Limit)) {
		elapsed := float64(c.Now.Sub(out.BeganAt)) / float64(s.End.Sub(out.BeganAt))
		out.Low = out.Used > elapsed*out.Limit
	}
	return out
}

// describeWindow is the window by its own count.
func describeWindow(w config.Window, s period.Status) Window {
	out := Window{
		Name: w.Of, Limit: units(int64(w.Limit)), Used: units(s.Used), Foreign: units(s.Foreign),
		ResetsAt: Moment(s.End), Forecast: Moment(s.Forecast),
	}
	if w.Kind != config.Period {
		return out
	}
	left := max(int64(w.Limit)-s.Used, 0)
	out.Reserved = units(min(s.Unspent, left))
	out.Unaccounted = units(min(s.Unaccounted, left))
	out.Standby = units(min(s.Standby, left))
	if s.Corrected > 0 {
		out.CorrectedAt = time.UnixMilli(s.Corrected).UTC()
	}
	if s.End.IsZero() {
		return out
	}
	// The provider may have named an end that is not the calendar's.
	byCalendar := w.Calendar.Period(s.End.Add(-time.Nanosecond))
	out.BeganAt = s.End.Add(-byCalendar.End.Sub(byCalendar.Begin)).UTC()
	return out
}

// isLong reports whether the window is a period of over a minute, or one whose length is not known.
func (w *Window) isLong() bool {
	return w.ResetsAt != nil && w.ResetsAt.Sub(w.BeganAt) > time.Minute
}

// windowsByName finds the described windows of accounts and budgets by their config.Window.Name.
func (d *Document) windowsByName(doc *config.Document) map[string]*Window {
	all := map[string]*Window{}
	for provider := range d.Providers {
		for i, a := range doc.ProviderAccounts(provider) {
			for j, w := range a.Windows {
				all[w.Name] = &d.Providers[provider].Accounts[i].Windows[j]
			}
		}
	}
	for i, b := range doc.Budgets() {
		for j, w := range b.Windows {
			all[w.Name] = &d.Budgets[i].Windows[j].Window
		}
	}
	return all
}
