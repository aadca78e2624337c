package statusview

import (
	"math"
	"slices"
	"time"

	"apiproxy.internal/shared/status"
)

// periodView is the picture of an account's longest window.
type periodView struct {
	Line, Area, Expected string // paths
	Begin, End           string
	Used, Even, Forecast string // of the legend
}

// monthOf is the history of an account's longest window; nil if there is none.
func (p *Page) monthOf(provider string, a *status.Account) *Month {
	for i := range p.Usage {
		m := &p.Usage[i]
		if m.Limited && (m.Name == a.Shared || m.Name == provider+"/"+a.Name) {
			return m
		}
	}
	return nil
}

// elapsed is the part of a period that has passed at a moment.
func elapsed(begin, end, t time.Time) float64 {
	return min(max(float64(t.Sub(begin))/float64(max(end.Sub(begin), 1)), 0), 1)
}

// expectedUse is what a window will still be charged until it resets, if enough is known. Only the
// window's own forecast may say that it will be spent. m may be nil.
func expectedUse(now time.Time, w *status.Window, m *Month) (more float64, known bool) {
	const leastElapsed = 0.25
	left := max(w.Limit-w.Used, 0)
	switch {
	case w.Spent, w.Forecast != nil:
		return left, true
	case m != nil:
		return m.StillToBeCharged, hasHistory(m) && m.StillToBeCharged < left
	}
	part := elapsed(w.BeganAt, *w.ResetsAt, now)
	if part < leastElapsed || w.Used <= w.Foreign {
		return 0, false
	}
	more = w.Used/part - w.Used
	return more, more < left
}

// hasHistory reports whether anything was used before today.
func hasHistory(m *Month) bool {
	earlier := m.Days[:max(len(m.Days)-1, 0)]
	return slices.ContainsFunc(earlier, func(day map[string]float64) bool { return len(day) > 0 })
}

// newPeriodView is nil unless the window is a day or longer. m may be nil.
func (lang *language) newPeriodView(now time.Time, w *status.Window, m *Month) *periodView {
	const shortestDay = 23 * time.Hour
	if w.BeganAt.IsZero() || w.ResetsAt == nil || w.Limit <= 0 || w.ResetsAt.Sub(w.BeganAt) < shortestDay {
		return nil
	}
	begin, end := w.BeganAt.UTC(), w.ResetsAt.UTC()
	layout := "01-02"
	if end.Sub(begin) < 2*shortestDay {
		layout = "01-02 15:04"
	}
	v := &periodView{
		Begin: begin.Format(layout), End: end.Format(layout), Line: usePath(now, w, m),
		Used:     lang.say("used %s", lang.amount(w.Used)),
		Even:     lang.say("even pace %s", lang.amount(math.Round(w.Limit*elapsed(begin, end, now)))),
		Forecast: lang.say("no forecast yet"),
	}
	v.Area = v.Line + "L" + periodPoint(w, begin, 0) + "L" + periodPoint(w, now, 0) + "Z"
	more, known := expectedUse(now, w, m)
	if !known {
		return v
	}
	v.Forecast = lang.say("lasts, about %s", lang.amount(math.Round(w.Used+more)))
	if w.Forecast != nil {
		end = *w.Forecast
		v.Forecast = lang.say("lasts until %s", lang.when(now, end))
	}
	if w.Spent || !end.After(now) {
		v.Forecast = lang.state(status.AccountSpent)
		return v
	}
	v.Expected = "M" + periodPoint(w, now, w.Used) + "L" + periodPoint(w, end, w.Used+more)
	return v
}

func periodPoint(w *status.Window, t time.Time, used float64) string {
	return short(elapsed(w.BeganAt, *w.ResetsAt, t)*chartWidth) + " " + short((1-min(max(used/w.Limit, 0), 1))*chartHeight)
}

// usePath goes back from the window's own count, and spreads evenly what has no date, such as use by
// others.
func usePath(now time.Time, w *status.Window, m *Month) string {
	path := []byte("M" + periodPoint(w, now, w.Used))
	if m == nil {
		return string(path) + "L" + periodPoint(w, w.BeganAt, 0)
	}
	undated, dated := w.Used-m.Charged, m.Charged
	for day, callers := range slices.Backward(m.Days) {
		dated -= sumOf(callers)
		used := dated + undated*elapsed(w.BeganAt, now, midnight(m, day))
		path = append(path, "L"+periodPoint(w, midnight(m, day), used)...)
	}
	return string(path)
}
