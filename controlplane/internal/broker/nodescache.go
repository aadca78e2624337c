package broker

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"apiproxy.internal/shared/wire"
)

// The nodes' shared cache forgets by itself: what nobody replaces, what has no room any
// more, and claims a second after they were made.
const (
	answersAge = 24 * time.Hour
	claimsAge  = time.Second
	claimsSize = 16 << 20
)

// SizeCache gives the cache that nodes share its size in bytes. It returns at once; the
// cache is made, or made again, as soon as that is possible.
func (b *Broker) SizeCache(size int64) {
	if b.cacheSize.Swap(size) != size {
		b.resize()
	}
}

func (b *Broker) resize() {
	select {
	case b.resized <- struct{}{}:
	default:
	}
}

// cacheCheckEvery is the pause between checks of the shared cache. It also bounds each step:
// a request to a lost server gets no response.
const cacheCheckEvery = time.Second

// sizeCheckEvery is how often a size that was right is read again, unless the embedded servers
// form a cluster.
const sizeCheckEvery = 10 * time.Second

// keepCache makes sure of the shared cache's buckets, and of that for gossip. Nothing else depends on them. Each is on
// one server, and is created again on another when that one is lost.
func (b *Broker) keepCache() {
	var size int64 // as last seen
	var sized time.Time
	var told string
	misses := map[string]int{}
	for pending := false; ; {
		select {
		case <-b.closing.Done():
			return
		case <-b.resized:
			pending = true
		case <-time.After(cacheCheckEvery):
		}
		if !b.Connected() {
			continue
		}
		served := true
		for _, bucket := range nodesBuckets {
			if b.unserved(bucket) {
				served = false
				misses[bucket]++
			} else {
				misses[bucket] = 0
			}
		}
		want := b.cacheSize.Load()
		if served && (size != want || want == 0 || b.clustered() || time.Since(sized) >= sizeCheckEvery) {
			size, sized = cmp.Or(b.currentCacheSize(), size), time.Now()
		}
		// A frozen leader is replaced only after 15 s, so one follower repairs the cache too.
		if want == 0 && !served && b.clustered() && b.server.current().JetStreamIsLeader() {
			want = size
		}
		if want == 0 {
			continue
		}
		var deletes sync.WaitGroup
		for bucket, n := range misses {
			if n > 1 { // a single miss may be another controller's repair
				deletes.Go(func() { b.deleteCache(bucket) })
				misses[bucket], pending = 0, true
			}
		}
		deletes.Wait()
		if !pending && want == size {
			continue
		}
		err := b.ensureCache(want)
		if b.lacksMemory(err) {
			err = errNoMemoryStore
		}
		pending = err != nil && served
		if err != nil && !errors.Is(err, context.DeadlineExceeded) && told != err.Error() && b.closing.Err() == nil {
			told = err.Error()
			b.log.Warn("the nodes' shared cache cannot be created; check proxy.shared_cache_size and the memory of JetStream", "error", err)
		}
	}
}

// unserved reports whether no server takes writes for a bucket; JetStream itself is slow to
// call a crashed server offline. The probe expects another stream, so it is never stored.
func (b *Broker) unserved(bucket string) bool {
	ctx, cancel := context.WithTimeout(b.closing, cacheCheckEvery/4)
	defer cancel()
	_, err := b.conn().RequestMsgWithContext(ctx, &nats.Msg{
		Subject: wire.KeySubject(bucket, "probe"), Header: nats.Header{jetstream.ExpectedStreamHeader: {"none"}},
	})
	return errors.Is(err, nats.ErrNoResponders)
}

// currentCacheSize is 0 if the server does not tell.
func (b *Broker) currentCacheSize() int64 {
	ctx, cancel := context.WithTimeout(b.closing, cacheCheckEvery)
	defer cancel()
	stream, err := b.stream(ctx, wire.AnswersBucket)
	if err != nil {
		return 0
	}
	return stream.CachedInfo().Config.MaxBytes
}

func (b *Broker) deleteCache(bucket string) {
	ctx, cancel := context.WithTimeout(b.closing, cacheCheckEvery/4)
	defer cancel()
	_ = b.js().DeleteStream(ctx, wire.Stream(bucket)) // takes effect although the lost server does not confirm it
}

func (b *Broker) ensureCache(size int64) error {
	stream := func(bucket string, age time.Duration, size int64) error {
		ctx, cancel := context.WithTimeout(b.closing, cacheCheckEvery)
		defer cancel()
		name := wire.Stream(bucket)
		_, err := b.js().CreateOrUpdateStream(ctx, jetstream.StreamConfig{
			Name: name, Subjects: []string{wire.KeySubject(bucket, ">")}, Storage: jetstream.MemoryStorage,
			MaxBytes: size, MaxAge: age, MaxMsgsPerSubject: 1, MaxMsgSize: wire.MaxMessage, Discard: jetstream.DiscardOld, Duplicates: min(age, time.Second),
			AllowDirect: true, AllowMsgTTL: bucket == wire.AnswersBucket && !b.old() && !strings.HasPrefix(b.conn().ConnectedServerVersion(), "2.10."),
		})
		return err
	}
	return errors.Join(stream(wire.GossipBucket, gossipAge, gossipSize), stream(wire.AnswersBucket, answersAge, size), stream(wire.ClaimsBucket, claimsAge, claimsSize))
}
