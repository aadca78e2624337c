package broker

import (
	"context"
	"maps"
	"slices"
	"time"

	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// awayAfter is how long a server may say nothing to the one that writes a bucket. It says
// something each second.
const awayAfter = 5 * time.Second

// Stores says of each server that keeps the buckets whether it has everything, by name; none
// where only one does. An error: NATS does not answer, or has no majority.
func (b *Broker) Stores(ctx context.Context) ([]status.Store, error) {
	b.mu.Lock()
	buckets := slices.Collect(maps.Keys(b.streams))
	b.mu.Unlock()
	all := map[string]*status.Store{}
	for _, name := range buckets {
		if name == wire.ControlBucket {
			continue // it changes all the time, and lasts for seconds
		}
		stream, err := b.stream(ctx, name) // asked for news, the handle of Bucket would read anywhere
		if err != nil {
			return nil, failure("read the state of the bucket "+name, err)
		}
		info := stream.CachedInfo()
		if info.Cluster == nil {
			continue
		}
		if writer := info.Cluster.Leader; writer != "" { // else they are choosing one
			note(all, writer, status.StoreAgrees, 0)
		}
		for _, r := range info.Cluster.Replicas {
			state := status.StoreAgrees
			switch {
			case r.Offline || r.Active > awayAfter:
				state = status.StoreAway
			case r.Lag > 0:
				state = status.StoreBehind
			}
			note(all, r.Name, state, r.Lag)
		}
	}
	stores := make([]status.Store, 0, len(all))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		stores = append(stores, *all[name])
	}
	return stores, nil
}

// note adds what one bucket says of a server; the worst state counts.
func note(all map[string]*status.Store, server, state string, behind uint64) {
	s := all[server]
	if s == nil {
		s = &status.Store{Server: server, State: status.StoreAgrees}
		all[server] = s
	}
	if s.State != status.StoreAway && state != status.StoreAgrees {
		s.State = state
	}
	s.Behind += behind
}
