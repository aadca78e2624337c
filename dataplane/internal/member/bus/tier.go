package bus

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/shared/wire"
)

// Tier keeps the nodes' shared cache in two buckets of JetStream. It has a connection of
// its own, so that large answers do not keep reports waiting. Requests go out together,
// and their replies are told apart by the last token of their subjects.
type Tier struct {
	bus   *Bus
	inbox string // what the subjects of replies begin with
	dial  func() // starts connecting; subscribing after it would wait for the attempt
	abort func() // ends an attempt, which Close would wait for

	denied atomic.Bool // this server does not permit Send; it would log each attempt

	subscribed atomic.Pointer[func()] // see Listen

	mu    sync.Mutex
	calls map[uint64]*call
	last  uint64 // number of the newest call
}

var _ tier.Store = (*Tier)(nil)

// call is some requests that went out together.
type call struct {
	replies []*nats.Msg
	missing int
	done    chan struct{} // closed when none is missing
}

// OpenTier returns at once; the connection is sought from the first use until Close. Of the
// options it needs URL, Node, Key, Secure and TLS. Trouble, if set, is told of a missing permission,
// and of a connection that the server has closed.
func OpenTier(o Options) (*Tier, error) {
	t, trouble := &Tier{calls: map[uint64]*call{}}, o.Trouble
	o.Connection = func(connected bool, _ string) {
		if !connected {
			t.denied.Store(false)
		} else if subscribed := t.subscribed.Load(); subscribed != nil { // The library has renewed the subscriptions.
			(*subscribed)()
		}
	}
	o.Trouble = func(what string, err error) { // of all else whoever uses it learns, and the other connection tells
		if what == closedByServer && trouble != nil {
			trouble(what, err)
		}
		if strings.Contains(err.Error(), wire.InvalidateSubject("")) && !t.denied.Swap(true) && trouble != nil {
			trouble("writes through other nodes do not invalidate this node's cache; let nodes publish and subscribe to "+wire.InvalidateSubject("*")+" as in deploy/nats/users.conf, then restart them", err)
		}
	}
	o.name = "cache"
	b := New(o)
	t.bus, t.inbox = b, wire.InboxPrefix(o.Node)+"."+rand.Text()+"."
	b.subscriptions = map[string]nats.MsgHandler{t.inbox + "*": t.reply}
	if err := b.open(); err != nil {
		return nil, err
	}
	t.dial = sync.OnceFunc(func() {
		_ = b.conn().ForceReconnect() // now, and not after a pause
		b.dialer.begun.Store(true)
	})
	ctx, stop := context.WithCancel(context.Background())
	b.tasks.Go(func() { b.followSecret(ctx) })
	b.tasks.Go(func() { b.reopen(ctx) })
	t.abort = func() {
		stop()
		b.abortAttempt()
		b.tasks.Wait()
	}
	return t, nil
}

// Close implements tier.Store.
func (t *Tier) Close() {
	t.abort()
	t.bus.conn().Close()
}

// reply takes the reply to request i of call n from the subject "...n-i".
func (t *Tier) reply(m *nats.Msg) {
	number, place, _ := strings.Cut(m.Subject[len(t.inbox):], "-")
	n, _ := strconv.ParseUint(number, 10, 64)
	i, err := strconv.Atoi(place)
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.calls[n]
	if c == nil || err != nil || i < 0 || i >= len(c.replies) || c.replies[i] != nil {
		return // nobody waits for it any more
	}
	c.replies[i] = m
	if c.missing--; c.missing == 0 {
		close(c.done)
	}
}

var errNoConnection = errors.New("there is no connection to NATS")

// ask sends requests together and waits for all replies.
func (t *Tier) ask(ctx context.Context, requests []nats.Msg) ([]*nats.Msg, error) {
	if t.dial(); !t.bus.conn().IsConnected() {
		return nil, errNoConnection
	}
	c := &call{replies: make([]*nats.Msg, len(requests)), missing: len(requests), done: make(chan struct{})}
	t.mu.Lock()
	t.last++
	n := t.last
	t.calls[n] = c
	t.mu.Unlock()
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.calls, n)
	}()
	inbox := t.inbox + strconv.FormatUint(n, 10) + "-"
	for i := range requests {
		m := &requests[i]
		m.Reply = inbox + strconv.Itoa(i)
		if err := t.bus.conn().PublishMsg(m); err != nil {
			return nil, err
		}
	}
	select {
	case <-c.done:
		return c.replies, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// subject is where a record lies.
func subject(key tier.Key) string { return wire.KeySubject(bucketOf(key), key.String()) }

// read is where a record is asked for.
func read(key tier.Key) string {
	if key.IsClaim() {
		return readClaims + key.String()
	}
	return readAnswers + key.String()
}

// Each hit needs two of them, so they are put together beforehand.
var readAnswers, readClaims = readIn(wire.AnswersBucket), readIn(wire.ClaimsBucket)

func readIn(bucket string) string {
	return "$JS.API.DIRECT.GET." + wire.Stream(bucket) + "." + wire.KeySubject(bucket, "")
}

func bucketOf(key tier.Key) string {
	if key.IsClaim() {
		return wire.ClaimsBucket
	}
	return wire.AnswersBucket
}

// Get implements tier.Store.
func (t *Tier) Get(ctx context.Context, keys []tier.Key) ([][]byte, error) {
	values, _, err := t.GetAndClaim(ctx, keys, nil)
	return values, err
}

// GetAndClaim implements tier.Store. The read may come before the claim: a response that is
// written in between leaves its claim Ended, which is not won.
func (t *Tier) GetAndClaim(ctx context.Context, keys, claims []tier.Key) (values [][]byte, won []bool, err error) {
	asked := keys
	if len(keys) == 0 {
		asked = []tier.Key{{}} // which is that of nothing
	}
	requests := make([]nats.Msg, len(asked), len(asked)+len(claims))
	for i, key := range asked {
		requests[i].Subject = read(key)
	}
	for _, key := range claims {
		requests = append(requests, claimMessage(key, "0"))
	}
	replies, err := t.ask(ctx, requests)
	if err != nil {
		return nil, nil, err
	}
	values, won = make([][]byte, len(asked)), make([]bool, len(claims))
	for i, m := range replies[len(asked):] {
		_, refused := stored(m)
		won[i] = refused == nil
	}
	for i, m := range replies[:len(asked)] {
		switch status := m.Header.Get("Status"); status {
		case "":
			values[i] = m.Data
		case "404":
		default:
			return nil, nil, fmt.Errorf("NATS refuses to read the shared cache: %s %s", status, m.Header.Get("Description"))
		}
	}
	return values[:len(keys)], won, nil
}

// ownTime is from which version on a server lets single messages run out.
const ownTime = "2.11"

// Put implements tier.Store. The answers are there before the claims are written.
func (t *Tier) Put(ctx context.Context, records []tier.Record) error {
	var answers, claims []nats.Msg
	runOut := atLeast(t.bus.conn().ConnectedServerVersion(), ownTime)
	for _, r := range records {
		m := nats.Msg{Subject: subject(r.Key), Data: r.Value}
		switch {
		case r.Key.IsClaim():
			claims = append(claims, m)
			continue
		case int64(len(r.Value))+maxHead > t.bus.conn().MaxPayload():
			continue
		case runOut:
			m.Header = nats.Header{"Nats-TTL": []string{strconv.FormatInt(int64(max(r.Keep, time.Second)/time.Second), 10) + "s"}}
		}
		answers = append(answers, m)
	}
	for _, messages := range [][]nats.Msg{answers, claims} {
		if len(messages) == 0 {
			continue
		}
		// A stream stores in order, so one acknowledgement stands for all.
		last := len(messages) - 1
		for i := 0; i < last && t.bus.conn().IsConnected(); i++ {
			if err := t.bus.conn().PublishMsg(&messages[i]); err != nil {
				return err
			}
		}
		replies, err := t.ask(ctx, messages[last:])
		if err != nil {
			return err
		}
		if _, err := stored(replies[0]); err != nil {
			return err
		}
	}
	return nil
}

// maxHead is room for the header of a message.
const maxHead = 1 << 10

// atLeast compares versions like 2.9.10 by their first two numbers.
func atLeast(version, least string) bool {
	number := func(s string) int {
		major, rest, _ := strings.Cut(s, ".")
		minor, _, _ := strings.Cut(rest, ".")
		a, _ := strconv.Atoi(major)
		b, _ := strconv.Atoi(minor)
		return 1000*a + b
	}
	return number(version) >= number(least)
}

// errOvertaken says that a key has changed since it was looked at.
var errOvertaken = errors.New("the key was modified concurrently")

// wrongLastSequence is JetStream's error for that.
const wrongLastSequence = 10071

// stored reads what JetStream says of a message that it was to store.
func stored(m *nats.Msg) (sequence uint64, err error) {
	var ack struct {
		Seq   uint64
		Error *struct {
			Code        int `json:"err_code"`
			Description string
		}
	}
	switch err := json.Unmarshal(m.Data, &ack); {
	case err != nil:
		return 0, fmt.Errorf("NATS refuses to write to the shared cache: %s %s", m.Header.Get("Status"), m.Header.Get("Description"))
	case ack.Error == nil:
		return ack.Seq, nil
	case ack.Error.Code == wrongLastSequence:
		return 0, errOvertaken
	}
	return 0, errors.New("NATS refuses to write to the shared cache: " + ack.Error.Description)
}

// Claim implements tier.Store.
func (t *Tier) Claim(ctx context.Context, key tier.Key) (before tier.Claim, failure []byte, err error) {
	if err = t.claim(ctx, key, "0"); !errors.Is(err, errOvertaken) {
		return tier.Free, nil, err
	}
	// The failure first: one that comes in between is news to whoever waits.
	replies, err := t.ask(ctx, []nats.Msg{{Subject: read(tier.FailureKey(key))}, {Subject: read(key)}})
	if err != nil {
		return tier.Free, nil, err
	}
	if replies[0].Header.Get("Status") == "" {
		failure = replies[0].Data
	}
	m := replies[1]
	if m.Header.Get("Status") != "" { // it has run out just now: whoever comes first has it
		m = &nats.Msg{Header: nats.Header{"Nats-Sequence": []string{"0"}}}
	}
	if before = tier.ParseClaim(m.Data); !before.IsMine() {
		return before, failure, nil
	}
	if err = t.claim(ctx, key, m.Header.Get("Nats-Sequence")); errors.Is(err, errOvertaken) {
		return tier.Asking, failure, nil
	}
	return before, failure, err
}

// claim claims a key if its newest message is still that one.
func (t *Tier) claim(ctx context.Context, key tier.Key, last string) error {
	replies, err := t.ask(ctx, []nats.Msg{claimMessage(key, last)})
	if err != nil {
		return err
	}
	_, err = stored(replies[0])
	return err
}

func claimMessage(key tier.Key, last string) nats.Msg {
	return nats.Msg{Subject: subject(key), Data: tier.Asking.Bytes(), Header: nats.Header{"Nats-Expected-Last-Subject-Sequence": []string{last}}}
}

// Listen implements tier.Store.
func (t *Tier) Listen(id string, receive func([]byte), subscribed func()) {
	t.subscribed.Store(&subscribed)
	for _, to := range []string{id, tier.AllNodes} {
		t.bus.subscribe(wire.InvalidateSubject(to), func(m *nats.Msg) { receive(m.Data) })
	}
	t.dial()
}

// Send implements tier.Store.
func (t *Tier) Send(_ context.Context, to string, messages [][]byte) error {
	if t.denied.Load() {
		return nil
	}
	for _, m := range messages {
		if err := t.bus.conn().Publish(wire.InvalidateSubject(to), m); err != nil {
			return err
		}
	}
	return nil
}
