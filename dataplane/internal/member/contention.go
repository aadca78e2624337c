package member

import "apiproxy.internal/shared/quota"

// contested is a limit or a period for which callers may compete.
type contested interface {
	Contention(now int64) (quota.Contention, bool)
	Divide(now int64, d quota.Division)
}

// contention is what the next report says of competing callers.
func (m *Member) contention(now int64) map[string]quota.Contention {
	return addContention(now, addContention(now, nil, m.Limits.awake()), m.Periods.awake())
}

func addContention[T contested](now int64, reports map[string]quota.Contention, all []named[T]) map[string]quota.Contention {
	for _, n := range all {
		if c, ok := n.x.Contention(now); ok {
			if reports == nil {
				reports = map[string]quota.Contention{}
			}
			reports[n.name] = c
		}
	}
	return reports
}

func divide[T contested](now int64, divisions map[string]quota.Division, all []named[T]) {
	for name, d := range divisions {
		if i, found := place(all, name); found {
			all[i].x.Divide(now, d)
		}
	}
}
