package usage

import (
	"slices"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// SavingsToday are those of each provider since midnight UTC, one for each unit of its accounts.
func SavingsToday(now time.Time, days map[string]wire.Day, doc *config.Document) map[string][]status.Saving {
	all := map[string][]status.Saving{}
	for _, u := range days[Date(now)].Usage {
		unit, _ := terms(doc, u.Plan)
		savings := all[u.Provider]
		i := slices.IndexFunc(savings, func(s status.Saving) bool { return s.Unit == unit })
		if i < 0 {
			i = len(savings)
			savings = append(savings, status.Saving{Unit: unit})
		}
		savings[i].Charged += units(u.Charged)
		savings[i].Saved += units(u.Saved)
		all[u.Provider] = savings
	}
	return all
}
