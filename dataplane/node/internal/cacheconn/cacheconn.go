// Package cacheconn connects a node to the shared cache, in the store that the configuration and the
// environment name.
//
// A reload keeps the connection unless it names another store. The operators' purges outlast a
// connection, so that a new one does not bring purged responses back.
package cacheconn

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/cache/sharedcache"
	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/dataplane/internal/cache/tier/redistier"
	"apiproxy.internal/dataplane/internal/member/bus"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/dataplane/internal/telemetry/metrics"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// Conn is the connection. Calls of Apply, Close and AddOwnPurge must not overlap.
type Conn struct {
	Log    *slog.Logger
	Clock  func() int64
	Lookup func(string) (string, bool) // finds environment variables
	State  *snapshot.State
	Leaks  func(text []byte) bool // reports whether text has a secret
	NATS   bus.Options            // Its URL is empty for a standalone node.
	Alone  bool                   // No other node can join the cluster.

	cache  atomic.Pointer[sharedcache.Cache]
	purges atomic.Pointer[tier.Purges] // nil until the controller has told them
	in     sharedIn
}

// Cache is nil while no shared cache is in use.
func (s *Conn) Cache() *sharedcache.Cache { return s.cache.Load() }

func (s *Conn) clustered() bool { return s.NATS.URL != "" }

// sharedIn is what a shared cache is opened with.
type sharedIn struct {
	kind  string // config.SharedNATS, SharedRedis or SharedOff; empty = SharedOff
	wait  time.Duration
	redis redistier.Options
}

// flushTime is how long a node that stops waits until its last answers are written.
const flushTime = time.Second

// Close writes the last responses and disconnects.
func (s *Conn) Close() {
	if c := s.cache.Swap(nil); c != nil {
		ctx, cancel := context.WithTimeout(context.Background(), flushTime)
		defer cancel()
		c.Flush(ctx)
		c.Close()
	}
	s.in = sharedIn{}
}

// Gauges are the figures of the shared cache; nil if none is in use.
func (s *Conn) Gauges() *metrics.SharedCache {
	c := s.cache.Load()
	if c == nil {
		return nil
	}
	now := c.Stats()
	g := &metrics.SharedCache{
		InRedis: c.Kind() == config.SharedRedis, Up: now.IsUp, AwaitsPurges: c.Purges() == nil,
		Hits: now.Hits, Misses: now.Misses, Skipped: now.Skipped, Written: now.Written, Dropped: now.Dropped,
		Errors: make(map[string]uint64, len(now.Errors)),
	}
	for o, errors := range now.Errors {
		g.Errors[sharedcache.Operation(o).String()] = errors
	}
	return g
}

// Apply opens the shared cache that a configuration wants, unless it is open.
func (s *Conn) Apply(doc *config.Document) {
	want := s.sharedIn(doc)
	if want == s.in {
		return
	}
	s.Close()
	s.in = want
	var store tier.Store
	switch want.kind {
	case config.SharedRedis:
		o := want.redis
		o.Log = s.Log
		store = redistier.Open(o)
	case config.SharedNATS:
		o := s.NATS
		o.Trouble = func(what string, err error) { s.Log.Warn("the shared cache: "+what, "error", err.Error()) } //nolint:sloglint // what is one of a few constants
		nats, err := bus.OpenTier(o)
		if err != nil {
			s.Log.Warn("the shared cache cannot be used", "error", err.Error())
			return
		}
		store = nats
	default:
		return
	}
	s.cache.Store(sharedcache.New(store, sharedcache.Options{
		Kind: want.kind,
		Wait: want.wait, Write: max(want.wait, want.redis.Timeout, time.Second), Clock: s.Clock,
		Purges: s.KnownPurges, Invalidate: s.State.Invalidate, Missed: s.outdate, HearChain: s.hearChain, Backlog: s.clustered(),
		Leaks: s.Leaks,
		Tell:  func(isUp bool, err error) { s.sharedCacheChanged(want.kind, isUp, err) },
	}))
}

// sharedIn is where the shared cache is.
func (s *Conn) sharedIn(doc *config.Document) sharedIn {
	redis, enabled, _ := RedisOptions(s.Lookup)
	in := sharedIn{kind: doc.Proxy.SharedCache, wait: time.Duration(doc.Proxy.SharedCacheWait)}
	if in.kind == config.SharedAuto {
		switch {
		case enabled:
			in.kind = config.SharedRedis
		case s.Alone: // NATS would only hold a second copy of each response.
			in.kind = config.SharedOff
		default:
			in.kind = config.SharedNATS
		}
	}
	switch {
	case doc.Proxy.CacheSize == 0, in.kind == config.SharedOff, in.kind == config.SharedNATS && !s.clustered():
		return sharedIn{kind: config.SharedOff}
	case in.kind == config.SharedRedis:
		in.redis = redis
	}
	return in
}

func (s *Conn) sharedCacheChanged(kind string, isUp bool, err error) {
	if isUp {
		s.Log.Info("the shared cache is back", "in", kind)
		return
	}
	s.Log.Warn("the shared cache does not respond; each node uses its own, and tries again", "in", kind, "error", fmt.Sprint(err))
}

// outdate makes the node's copies stale, because it may have missed writes through other nodes.
func (s *Conn) outdate() {
	if entries := s.State.Cache().MarkAll(cache.Outdate); entries > 0 {
		s.Log.Info("cached responses count as stale, because this node may have missed writes while it was disconnected from the shared cache", "entries", entries)
	}
}

// KnownPurges are the operators' purges that the node has heard of. One that is on its own
// has only those that it was given itself.
func (s *Conn) KnownPurges() *tier.Purges {
	known := s.purges.Load()
	if known == nil && !s.clustered() {
		return noPurges
	}
	return known
}

var noPurges = new(tier.Purges)

// HearPurges takes in the leader's list.
func (s *Conn) HearPurges(list []wire.Purge) {
	known := s.purges.Load()
	if known == nil {
		known = noPurges
	}
	s.purges.Store(known.Hear(s.State.SharedPurges(list)))
}

// AddOwnPurge records a purge that a standalone node was given.
func (s *Conn) AddOwnPurge(p wire.Purge) {
	s.purges.Store(s.KnownPurges().WithOwn(s.State.SharedPurges([]wire.Purge{p})[0].Selects, time.Now().UnixNano()))
}

func (s *Conn) hearChain(news []wire.ChainNews) {
	now := s.Clock()
	s.State.Chains().Hear(now, now, news, nil)
}
