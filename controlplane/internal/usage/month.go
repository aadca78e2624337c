package usage

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/config/calendar"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// MonthDays is how many days back Months looks.
const MonthDays = 32

// Month is what was used of an account since it renewed.
type Month = status.Month

// Months are those of the accounts that were used, by name. Where there are callers, a provider
// without a plan is like an account.
func Months(now time.Time, days map[string]wire.Day, doc *config.Document) []Month {
	months, rules := openMonths(now, doc), RulesOf(doc)
	usedYesterday := len(days[Date(now.UTC().AddDate(0, 0, -1))].Usage) > 0
	for date, d := range days {
		day, err := time.Parse(time.DateOnly, date)
		if err != nil || day.After(now) {
			continue
		}
		within := func(u wire.Usage) *Month {
			if m := months[u.Account]; m != nil && day.Add(24*time.Hour).After(m.Begin) {
				if unit, _ := terms(doc, u.Plan); unit == m.Unit {
					return m
				}
			}
			return nil
		}
		for _, u := range d.Usage {
			if m := within(u); m != nil {
				m.Charged += units(u.Charged)
				m.Saved += units(u.Saved)
				m.Unpriced += u.Unpriced
				m.Methods[rules.name(u)] += units(u.Charged)
				if factor, since := pace(usedYesterday, now, m.End); date >= since {
					m.StillToBeCharged += units(u.Charged) * factor
				}
			}
		}
		for _, u := range d.Methods {
			if m := within(u); m != nil {
				m.Methods[u.Method] += units(u.Charged)
				m.Methods[u.Name] -= units(u.Charged)
			}
		}
		for _, u := range byCaller(d) {
			if m := within(u); m != nil && u.Charged > 0 {
				i := daysBetween(m.Begin, day)
				if m.Days[i] == nil {
					m.Days[i] = map[string]float64{}
				}
				m.Days[i][u.Caller] += units(u.Charged)
			}
		}
	}
	var used []Month
	for _, m := range months {
		if m.Charged+m.Saved > 0 || m.Unpriced > 0 {
			used = append(used, *m)
		}
	}
	slices.SortFunc(used, func(a, b Month) int { return cmp.Compare(a.Name, b.Name) })
	return used
}

func openMonths(now time.Time, doc *config.Document) map[string]*Month {
	months := map[string]*Month{}
	open := func(provider, name string, period calendar.Period) *Month {
		if months[name] == nil {
			months[name] = &Month{
				Name: name, Unit: wire.RequestUnit, Begin: period.Begin, End: period.End,
				Days: make([]map[string]float64, daysBetween(period.Begin, now)+1), Methods: map[string]float64{},
			}
		}
		months[name].Providers = append(months[name].Providers, provider)
		return months[name]
	}
	for _, provider := range slices.Sorted(maps.Keys(doc.Providers)) {
		accounts := doc.ProviderAccounts(provider)
		if accounts == nil && len(doc.Callers) > 0 {
			open(provider, provider+"/"+config.DefaultAccount, calendar.Rule{}.Period(now))
		}
		for _, a := range accounts {
			period, limited := calendar.Rule{}.Period(now), false
			if w := a.Windows[0]; w.Kind == config.Period {
				own := w.Calendar.Period(now)
				if days := daysBetween(own.Begin, own.End); days >= 7 && days < MonthDays {
					period, limited = own, true
				}
			}
			m := open(provider, a.Name, period)
			m.Label, m.Unit, m.Price, m.Limited = cmp.Or(m.Label, a.Label), a.Rules.Unit, a.Rules.Price, limited
		}
	}
	return months
}

func units(thousandths int64) float64 { return float64(thousandths) / float64(config.Unit) }

// daysBetween counts the midnights (UTC) after a, up to b.
func daysBetween(a, b time.Time) int {
	const day = 24 * time.Hour
	return int(b.Truncate(day).Sub(a.Truncate(day)) / day)
}
