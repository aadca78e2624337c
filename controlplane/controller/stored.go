package controller

import (
	"errors"
	"fmt"
	"time"

	"apiproxy.internal/controlplane/internal/events"
	"apiproxy.internal/controlplane/internal/store/configstore"
	"apiproxy.internal/shared/wire"
)

// another reports whether the value of the key of the leadership is another
// controller's. It may be this one's, of a renewal that was not answered.
func (c *Controller) another(value []byte) bool {
	m, err := wire.DecodeAt[wire.Leader](wire.ControlBucket, wire.LeaderKey, value)
	switch {
	case errors.Is(err, wire.ErrVersion):
		return true
	case (err == nil || errors.Is(err, wire.ErrUnnamed)) && m.Incarnation != "":
		return m.Incarnation != c.incarnation
	}
	c.store.ReportDamage(wire.ControlBucket, wire.LeaderKey, err, "this controller remains the leader")
	return false
}

// damaged tells of an entry that configstore cannot use, and
// repairs the configuration itself.
func (c *Controller) damaged(d configstore.Damage) {
	c.announceDamage(d.Bucket, d.Key, d.Problem, d.Instead)
	if d.Key == wire.ConfigKey && c.loop.Load() != nil {
		c.begin(func() { c.repair(c.store.Reconcile) })
	}
}

func (c *Controller) announceDamage(bucket, key string, problem error, instead string) {
	c.metrics.Events.WithLabelValues(events.StoreDamaged).Inc()
	c.hub.Publish(events.StoreDamaged, events.StoreDamagedData{Time: time.Now().UTC(), Bucket: bucket, Key: key, Problem: fmt.Sprint(problem), Instead: instead})
}
