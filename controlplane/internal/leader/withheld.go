package leader

import (
	"maps"
	"math"
	"slices"
	"time"

	"apiproxy.internal/controlplane/internal/membership"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/status"
)

// withheld lists what silent nodes keep from the others, by node and limit.
func (l *Leader) withheld(now time.Time) (all []status.Withheld) {
	nodes := l.members.List()
	nodes = slices.DeleteFunc(nodes, func(m membership.Node) bool {
		return m.Dead() || m.State == status.Live || m.State == status.Draining
	})
	if len(nodes) == 0 || l.doc == nil {
		return nil
	}
	limits := limitsOf(l.doc)
	names := slices.Sorted(maps.Keys(limits))
	for _, m := range nodes {
		for _, name := range names {
			h, until := l.limits[name].Withheld(m.ID)
			if h.Rate == 0 {
				continue
			}
			all = append(all, status.Withheld{
				Node: m.ID, Limit: name,
				Rate:          float64(h.Rate) / quota.PerSecond,
				Ratio:         float64(h.Rate) / float64(max(limits[name].Rate(), h.Rate)),
				EndsInSeconds: math.Ceil(time.Duration(max(until-l.clock(now), 0)).Seconds()),
			})
		}
	}
	return all
}
