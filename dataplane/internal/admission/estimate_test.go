package admission

import (
	"testing"

	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/dataplane/internal/limit"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota"
)

// What a period has left can change while a request waits for its deposit. With less than half of it,
// several requests above the rest would run at once. With all of it, no small request would pass.
func TestDepositFollowsTheRestAfterAWait(t *testing.T) {
	const total, half = 50_000 * config.Unit, 25_000*config.Unit + 1
	for name, row := range map[string]struct {
		// rest is what the leader has said at time 1, and now is when the request arrives.
		rest config.Units
		now  int64
	}{
		"the rest is unchanged":             {total, 2},
		"a part of the rest was withheld":   {2000 * config.Unit, 2},
		"the leader was slow in responding": {total, 2 + quota.Fresh},
	} {
		t.Run(name, func(t *testing.T) {
			period := lease.NewPeriod(1, make(chan struct{}, 1), false)
			w := &Window{Window: config.Window{Kind: config.Period, Most: total, Estimated: true}, Quota: Quota{Part: lease.NewPeriodWindow(period)}}
			w.Part.ExpectRefunds()
			response := quota.PeriodAnswer{Number: 1, Left: 3600 * quota.Second, Rest: int64(row.rest)}
			period.Apply(1, 1, response)

			ticket := Ticket{Options: Options{Clock: func() int64 { return row.now }}, price: attemptPrice{estimate: 64_000 * config.Unit}}
			var h hold
			deposit := w.deposit(row.now, ticket.price)
			ask := w.Part.Queue(row.now, int64(deposit), limit.Decision{}, lease.Turn{Deadline: 20 * quota.Second})
			h.ask, ticket.awaited = ask, ask
			for verdict := Pending; verdict != Granted; {
				report := period.Report(row.now, true)
				if verdict != Pending || len(report.Waits) != 1 {
					t.Fatalf("verdict %d with the report %+v", verdict, report)
				}
				response.Granted += report.Waits[0] - report.Level
				response.Rest = int64(total) - response.Granted + report.Returned
				period.Apply(row.now, row.now, response)
				verdict = ticket.take(row.now, &h, &w.Quota, w, w.deposit(row.now, ticket.price))
			}
			if h.charge.Cost() != int64(half) || w.Part.Status(row.now).Estimates != int64(half) {
				t.Errorf("the request has %d, and the period shows %+v; want %d", h.charge.Cost(), w.Part.Status(row.now), half)
			}
		})
	}
}
