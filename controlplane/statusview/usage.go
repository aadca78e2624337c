package statusview

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/shared/status"
)

// Month is what was used of an account since it renewed.
type Month = status.Month

const (
	maxMonths  = 12 // accounts in the usage view
	maxStacked = 5  // callers with a colour of their own
	maxMethods = 5
	// The size of a chart in its own coordinates.
	chartWidth, chartHeight = 240.0, 80.0
)

type monthView struct {
	Name, Level string
	Outlook     string // "62 % of the month, lasts until the 27th"
	Figures     []figure
	Begin, End  string
	Peak        string
	Callers     []partView
	Methods     []partView
}

type figure struct{ Name, Amount, Money string }

// partView is what a caller or a method has of the whole.
type partView struct{ Name, Amount, Percent, Path, Colour string }

func (lang *language) newMonthViews(p *Page) (views []monthView, more string) {
	hidden := 0
	for i := range p.Usage {
		m := &p.Usage[i]
		switch {
		case !p.matches(m.Name) && !slices.ContainsFunc(m.Providers, p.matches):
		case len(views) == maxMonths:
			hidden++
		default:
			views = append(views, lang.newMonthView(&p.Status, m))
		}
	}
	if hidden > 0 {
		more = lang.say("and %s more", lang.plural(hidden, "account"))
	}
	return views, more
}

func (lang *language) newMonthView(doc *status.Document, m *Month) monthView {
	v := monthView{Name: m.Name, Level: ok, Begin: m.Begin.Format("01-02"), End: m.End.Format("01-02")}
	more, known := m.StillToBeCharged, hasHistory(m)
	if w := limitOf(doc, m); w != nil {
		window := lang.newWindowView(doc.GeneratedAt, m.Unit, *w)
		v.Level, v.Outlook = window.Level, window.Text
		more, known = expectedUse(doc.GeneratedAt, w, m)
	}
	forecast := figure{Name: lang.say("forecast"), Amount: none}
	if known {
		forecast = lang.newFigure(m, "forecast", m.Charged+math.Round(more))
	}
	v.Figures = []figure{
		lang.newFigure(m, "spent so far", m.Charged), forecast, lang.newFigure(m, "saved by cache", m.Saved),
	}
	if m.Unpriced > 0 {
		v.Figures = append(v.Figures, figure{Name: lang.say("unpriced requests"), Amount: lang.count(m.Unpriced)})
	}
	v.Callers, v.Peak = lang.stack(m)
	for i := range v.Callers {
		v.Callers[i].Colour = callerColour(doc, v.Callers[i].Name)
	}
	for _, name := range largest(m.Methods, maxMethods) {
		label := name
		if name == "" || name == "*" {
			label = lang.say("other requests")
		}
		v.Methods = append(v.Methods, lang.newPart(m, label, m.Methods[name]))
	}
	if len(m.Methods) == 1 && m.Methods[""]+m.Methods["*"] > 0 {
		v.Methods = nil
	}
	return v
}

// limitOf is the window that a month is about; nil if there is none.
func limitOf(doc *status.Document, m *Month) *status.Window {
	if !m.Limited || len(m.Providers) == 0 {
		return nil
	}
	for _, a := range doc.Providers[m.Providers[0]].Accounts {
		if a.Name == m.Label && len(a.Windows) > 0 && a.Windows[0].Limit > 0 {
			return &a.Windows[0]
		}
	}
	return nil
}

func (lang *language) newFigure(m *Month, name string, units float64) figure {
	f := figure{Name: lang.say(name), Amount: lang.amount(units) + " " + m.Unit}
	if m.Price != nil {
		money, _ := m.Price.Of(1000).Float64() // of one unit
		money *= units
		if money > 0 && money < 0.01 {
			f.Money = "<" + nbsp + "0.01 " + m.Price.Currency
		} else {
			f.Money = lang.fixed(money, 2) + " " + m.Price.Currency
		}
	}
	return f
}

func (lang *language) newPart(m *Month, name string, units float64) partView {
	return partView{Name: name, Amount: lang.amount(units), Percent: lang.wholePercent(units / max(m.Charged, units))}
}

// largest names the n largest amounts above zero, the largest first.
func largest(amounts map[string]float64, n int) []string {
	names := slices.SortedFunc(maps.Keys(amounts), func(a, b string) int { return cmp.Or(cmp.Compare(amounts[b], amounts[a]), cmp.Compare(a, b)) })
	names = slices.DeleteFunc(names, func(name string) bool { return amounts[name] < 0.0005 }) // Less is a rounding error.
	return names[:min(n, len(names))]
}

// chartX is the place of a moment in the chart of a month.
func chartX(m *Month, t time.Time) float64 {
	return elapsed(m.Begin, m.End, t) * chartWidth
}

// midnight is the start of a month's day.
func midnight(m *Month, day int) time.Time {
	return m.Begin.Truncate(24*time.Hour).AddDate(0, 0, day)
}

func sumOf(day map[string]float64) (sum float64) {
	for _, units := range day {
		sum += units
	}
	return sum
}

// stack draws the days, with one path for each of the largest callers and one for the rest.
func (lang *language) stack(m *Month) (parts []partView, peak string) {
	totals, most := map[string]float64{}, 0.0
	for _, day := range m.Days {
		most = math.Max(most, sumOf(day))
		for caller, units := range day {
			totals[caller] += units
		}
	}
	below := make([]float64, len(m.Days))
	draw := func(name string, of func(day int) float64) {
		var path strings.Builder
		sum := 0.0
		for day := range m.Days {
			if units := of(day); units > 0 {
				from, to := chartX(m, midnight(m, day)), chartX(m, midnight(m, day+1))
				gap := (to - from) / 10
				bottom, top := short(chartHeight*(1-below[day]/most)), short(max(chartHeight*(1-(below[day]+units)/most), 0))
				path.WriteString("M" + short(from+gap) + " " + bottom + "V" + top + "H" + short(to-gap) + "V" + bottom + "Z")
				below[day] += units
				sum += units
			}
		}
		part := lang.newPart(m, name, sum)
		part.Path = path.String()
		parts = append(parts, part)
	}
	named := maxStacked
	if len(totals) == named+1 { // the rest is one caller
		named++
	}
	for _, caller := range largest(totals, named) {
		draw(caller, func(day int) float64 { return m.Days[day][caller] })
	}
	if rest := len(totals) - len(parts); rest > 0 {
		draw(lang.say("%s others", lang.count(int64(rest))), func(day int) float64 { return sumOf(m.Days[day]) - below[day] })
	}
	return parts, lang.amount(most)
}
