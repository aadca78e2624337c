package leader

import (
	"maps"
	"time"

	"apiproxy.internal/shared/wire"
)

// This file has the methods that exist only for programs that use simapi.

// recentRefusalAge is the age at which 0.5.0 stopped listing a refusal.
const recentRefusalAge = 5 * time.Minute

// PeriodRefusals is NewestRefusals in both released forms. With a time, as in 0.5.0, it returns only
// the refusals of the five minutes before that time.
func (l *Leader) PeriodRefusals(now ...time.Time) map[string]wire.PeriodRefusal {
	refusals := l.NewestRefusals()
	if len(now) > 0 {
		oldest := l.wall(now[0]).Add(-recentRefusalAge).UnixMilli()
		maps.DeleteFunc(refusals, func(_ string, r wire.PeriodRefusal) bool { return r.At <= oldest })
	}
	return refusals
}
