// Package redistier keeps the nodes' shared cache in Redis. It is the only package that
// knows a Redis library.
package redistier

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"apiproxy.internal/dataplane/internal/cache/tier"
)

// Store is a tier.Store in Redis, or in what speaks like it.
type Store struct {
	client atomic.Pointer[connection] // nil while no primary is known
	why    atomic.Pointer[error]      // none is
	stop   context.CancelFunc
	tasks  sync.WaitGroup

	refusals    refusals
	running     context.Context // ends with Close
	channels    string          // their prefix; it names the database, which Redis ignores for channels
	reached     chan struct{}   // signals a new client
	subscribing atomic.Bool     // Listen was called, and Redis has not responded yet
}

var _ tier.Store = (*Store)(nil)

// reconnect is the pause between attempts to find a primary. The library restores
// connections to one that was found.
const reconnect = 250 * time.Millisecond

// Open returns at once; Redis is sought in the background.
func Open(o Options) *Store {
	ctx, stop := context.WithCancel(context.Background())
	s := &Store{stop: stop, running: ctx, reached: make(chan struct{}, 1), channels: fmt.Sprintf("api-proxy:invalidate:%d:", o.DB)}
	s.refusals.log = o.Log
	s.tasks.Go(func() {
		for ctx.Err() == nil {
			if c, err := o.connect(ctx); err != nil {
				s.fail(err)
			} else {
				s.use(c)
			}
			select {
			case <-ctx.Done():
			case <-time.After(reconnect):
			}
		}
	})
	return s
}

// use offers a connection to the operations until it is lost or the store is closed.
func (s *Store) use(c *connection) {
	defer c.Close()
	c.refusals = &s.refusals
	s.client.Store(c)
	select {
	case s.reached <- struct{}{}:
	default:
	}
	select {
	case <-s.running.Done():
	case err := <-c.lost:
		s.fail(err)
	}
}

// fail makes every operation return err, until there is a new connection.
func (s *Store) fail(err error) {
	if refused(err, "READONLY ") {
		err = fmt.Errorf("%w; REDIS_HOST must point to the primary, or to sentinels with REDIS_SENTINEL_MASTER", err)
	} else {
		err = fmt.Errorf("%w; check REDIS_HOST, REDIS_PORT, REDIS_USERNAME, REDIS_PASSWORD and REDIS_TLS", err)
	}
	s.why.Store(&err)
	s.client.Store(nil)
}

// Close implements tier.Store.
func (s *Store) Close() {
	s.stop()
	s.tasks.Wait()
}

var errEarly = errors.New("the node is still connecting to Redis")

func (s *Store) open() (*connection, error) {
	if c := s.client.Load(); c != nil && !s.subscribing.Load() {
		return c, nil
	}
	if why := s.why.Load(); why != nil {
		return nil, *why
	}
	return nil, errEarly
}

// Get implements tier.Store.
func (s *Store) Get(ctx context.Context, keys []tier.Key) ([][]byte, error) {
	c, err := s.open()
	if err != nil {
		return nil, err
	}
	if len(keys) == 0 {
		return [][]byte{}, c.probe(ctx)
	}
	values, _, err := s.GetAndClaim(ctx, keys, nil)
	return values, err
}

// GetAndClaim implements tier.Store.
func (s *Store) GetAndClaim(ctx context.Context, keys, claims []tier.Key) (values [][]byte, won []bool, err error) {
	c, err := s.open()
	if err != nil {
		return nil, nil, err
	}
	commands := make(rueidis.Commands, 0, len(claims)+1)
	for _, key := range claims {
		commands = append(commands, c.B().Set().Key(c.name(key)).Value(string(tier.Asking.Bytes())).Nx().Px(tier.ClaimTime).Build())
	}
	replies := c.DoMulti(ctx, c.appendReads(commands, keys)...)
	won = make([]bool, len(claims))
	for i := range won {
		won[i] = c.check(replies[i].Error()) == nil
	}
	found, err := c.concat(replies[len(claims):])
	if err != nil {
		return nil, nil, err
	}
	values, err = bytesOf(found, len(keys))
	return values, won, err
}

// concat joins replies that are arrays.
func (c *connection) concat(replies []rueidis.RedisResult) (found []rueidis.RedisMessage, err error) {
	for _, r := range replies {
		part, err := r.ToArray()
		if err != nil {
			return nil, c.check(err)
		}
		if found == nil {
			found = part
		} else {
			found = append(found, part...)
		}
	}
	return found, nil
}

// appendReads adds one MGET, or in a cluster one for each key: a command has one slot there.
func (c *connection) appendReads(commands rueidis.Commands, keys []tier.Key) rueidis.Commands {
	names := make([]string, len(keys))
	for i, key := range keys {
		names[i] = c.name(key)
	}
	if !c.cluster {
		return append(commands, c.B().Mget().Key(names...).Build())
	}
	for _, one := range names {
		commands = append(commands, c.B().Mget().Key(one).Build())
	}
	return commands
}

// bytesOf are the n values that were found; nil where there was nothing.
func bytesOf(found []rueidis.RedisMessage, n int) (values [][]byte, err error) {
	if len(found) != n {
		return nil, errors.New("Redis returned an unexpected number of values")
	}
	values = make([][]byte, n)
	for i := range found {
		if !found[i].IsNil() {
			if values[i], err = found[i].AsBytes(); err != nil {
				return nil, err
			}
		}
	}
	return values, nil
}

// Put implements tier.Store.
func (s *Store) Put(ctx context.Context, records []tier.Record) error {
	c, err := s.open()
	if err != nil || len(records) == 0 {
		return err
	}
	commands := make(rueidis.Commands, len(records))
	for i, r := range records {
		commands[i] = c.B().Set().Key(c.name(r.Key)).Value(rueidis.BinaryString(r.Value)).PxMilliseconds(r.Keep.Milliseconds()).Build()
	}
	for _, r := range c.DoMulti(ctx, commands...) {
		err = errors.Join(err, c.check(r.Error()))
	}
	return err
}

// claimScript atomically puts a claim unless there is one that keeps others away. It has a single
// key, because Redis Enterprise looks like one server but refuses scripts that span slots.
const claimScript = `local before = redis.call('GET', KEYS[1])
if not before or before == ARGV[2] or before == ARGV[3] then redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[4]) end
return {before}`

// Claim implements tier.Store.
func (s *Store) Claim(ctx context.Context, key tier.Key) (before tier.Claim, failure []byte, err error) {
	c, err := s.open()
	if err != nil {
		return tier.Free, nil, err
	}
	claim := c.B().Eval().Script(claimScript).Numkeys(1).Key(c.name(key)).
		Arg(string(tier.Asking.Bytes()), string(tier.Ended.Bytes()), string(tier.Failed.Bytes()), strconv.FormatInt(tier.ClaimTime.Milliseconds(), 10)).Build()
	// A failure is written before its claim ends, so it is read after the claim.
	found, err := c.concat(c.DoMulti(ctx, claim, c.B().Mget().Key(c.name(tier.FailureKey(key))).Build()))
	if err != nil {
		return tier.Free, nil, err
	}
	values, err := bytesOf(found, 2)
	if err != nil {
		return tier.Free, nil, err
	}
	return tier.ParseClaim(values[0]), values[1], nil
}

// Listen implements tier.Store. The store counts as unreachable until Redis has confirmed or
// refused the subscription, so that no invalidation of the first responses is missed.
func (s *Store) Listen(id string, receive func([]byte), subscribed func()) {
	s.subscribing.Store(true)
	ctx := rueidis.WithOnSubscriptionHook(s.running, func(event rueidis.PubSubSubscription) {
		if event.Kind == "subscribe" && event.Channel == s.channels+tier.AllNodes {
			subscribed()
			s.subscribing.Store(false)
		}
	})
	s.tasks.Go(func() {
		for ctx.Err() == nil {
			if c := s.client.Load(); c != nil {
				err := c.Receive(ctx, c.B().Subscribe().Channel(s.channels+id, s.channels+tier.AllNodes).Build(),
					func(m rueidis.PubSubMessage) { receive([]byte(m.Message)) })
				s.refusals.note(time.Now(), "the subscription", err)
				s.subscribing.Store(false)
			}
			select {
			case <-ctx.Done():
			case <-s.reached:
			case <-time.After(reconnect):
			}
		}
	})
}

// Send implements tier.Store.
func (s *Store) Send(ctx context.Context, to string, messages [][]byte) error {
	c, err := s.open()
	if err != nil {
		return err
	}
	commands := make(rueidis.Commands, len(messages))
	for i, m := range messages {
		commands[i] = c.B().Publish().Channel(s.channels + to).Message(rueidis.BinaryString(m)).Build()
	}
	for _, r := range c.DoMulti(ctx, commands...) {
		if err := c.check(r.Error()); err != nil {
			return err
		}
	}
	return nil
}
