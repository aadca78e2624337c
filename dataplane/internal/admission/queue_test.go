package admission

import (
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/metering"
	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/dataplane/internal/upstream/breaker"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/quota/lease"
	"apiproxy.internal/shared/quota/limit"
)

// A request that has waited for the leader in vain may find a queue ahead of it afterwards.
func TestRefusalIncludesALaterQueue(t *testing.T) {
	const second = int64(time.Second)
	part := lease.NewBucketWindow(limit.NewBucket(1, limit.Params{Num: 1, Den: 1, Burst: 1}), nil)
	p := &Provider{Limit: &Limit{Quota: Quota{Part: part}}, Server: &upstream.Server{Breaker: breaker.New(breaker.Config{FailureThreshold: 1})}}
	ticket, r, q := Ticket{Clock: func() int64 { return 2 }, Arrived: 2}, new(Reservation), new(metering.Request)
	part.Take(1, int64(config.Unit))
	if v := ticket.Reserve(2, r, p, q, false); v != Refused || ticket.Refusal.RetryAfter > second {
		t.Fatalf("verdict %d, %+v", v, ticket.Refusal)
	}
	for range 3 {
		part.Queue(2, int64(config.Unit), limit.Decision{}, lease.Turn{Arrived: 1, Deadline: 10 * second})
	}
	if all := ticket.Obstacles(2, 2*second, r, p, q, false); len(all) != 0 || ticket.Refusal.RetryAfter <= 3*second {
		t.Errorf("%d obstacles, Retry-After %v behind three requests at 1/s", len(all), time.Duration(ticket.Refusal.RetryAfter))
	}
}
