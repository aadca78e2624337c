package quota

import (
	"fmt"
	"testing"
)

// A reload can turn a minute into a longer period under the same name. A node of 0.12.0 then goes on
// reporting the minute's shape. Pacing by the rest of the long period would starve the job until the reset.
func TestSpentMinutesDoNotPaceALongerPeriod(t *testing.T) {
	const minute = 60 * Second
	shape := Shape{Rate: 100 * Token / 60, Capacity: 100 * Token, Usual: Token, Window: minute, Resets: true}
	for _, c := range []struct{ spare, left int64 }{{2000 * Token, 720 * minute}, {500 * Token, 50 * minute}} {
		t.Run(fmt.Sprint(c.left/minute, " minutes left"), func(t *testing.T) {
			var d Divider
			// The refusals stand for those that pacing causes itself.
			isPaced := func(now, spare, left int64) bool {
				d.Report(now, "n", Contention{Shape: shape, Refusing: true, Flows: []Flow{{Caller: "job", Offered: Token}, {Caller: "service", Offered: Token / 5}}})
				_, paced := d.Division(now, "n", spare, left).Rates["job"]
				return paced
			}
			for now := int64(minute); now < 3*minute; now += Second {
				isPaced(now, 0, minute-now%minute)
			}
			for now := int64(3 * minute); now < 6*minute; now += Second {
				if got, want := isPaced(now, c.spare, c.left), now < 4*minute; got != want {
					t.Fatalf("at %d s the job is paced: %v", now/Second, got)
				}
			}
		})
	}
}
