// Package tiertest has a shared cache in this process's memory, whose faults a test
// chooses, and the contract that every store has to keep.
package tiertest

import (
	"context"
	"errors"
	"sync"
	"time"

	"apiproxy.internal/dataplane/internal/cache/tier"
)

// Memory is a tier.Store for tests. The zero value is ready for use.
type Memory struct {
	mu     sync.Mutex
	values map[tier.Key]kept
	fault  func(ctx context.Context) error
	Gets   int // operations so far; read them with Do
	Puts   int
	Claims int

	listeners []func(to string, message []byte)
}

type kept struct {
	value []byte
	until time.Time
}

var _ tier.Store = (*Memory)(nil)

// ErrAway is the error of a store that is away.
var ErrAway = errors.New("the store is away")

// Away makes every operation fail at once; Hang lets it wait for its end.
func Away(context.Context) error { return ErrAway }

// Hang is a fault: the store accepts and never answers.
func Hang(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }

// Fail lets all operations have a fault from now on; nil = none. One that returns nil only
// takes its time.
func (m *Memory) Fail(fault func(ctx context.Context) error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fault = fault
}

// Do calls f while nothing else happens.
func (m *Memory) Do(f func(values map[tier.Key][]byte)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := map[tier.Key][]byte{}
	for k, v := range m.values {
		all[k] = v.value
	}
	f(all)
	for k := range m.values {
		if value, ok := all[k]; ok {
			m.values[k] = kept{value, m.values[k].until}
		} else {
			delete(m.values, k)
		}
	}
}

func (m *Memory) begin(ctx context.Context, count *int) (unlock func(), err error) {
	m.mu.Lock()
	*count++
	if err := ctx.Err(); err != nil {
		m.mu.Unlock()
		return nil, err
	}
	if fault := m.fault; fault != nil {
		m.mu.Unlock()
		if err := fault(ctx); err != nil {
			return nil, err
		}
		m.mu.Lock()
	}
	if m.values == nil {
		m.values = map[tier.Key]kept{}
	}
	return m.mu.Unlock, nil
}

// Get implements tier.Store.
func (m *Memory) Get(ctx context.Context, keys []tier.Key) ([][]byte, error) {
	values, _, err := m.GetAndClaim(ctx, keys, nil)
	return values, err
}

// GetAndClaim implements tier.Store.
func (m *Memory) GetAndClaim(ctx context.Context, keys, claims []tier.Key) (values [][]byte, won []bool, err error) {
	unlock, err := m.begin(ctx, &m.Gets)
	if err != nil {
		return nil, nil, err
	}
	defer unlock()
	won = make([]bool, len(claims))
	for i, key := range claims {
		if won[i] = m.get(key) == nil; won[i] {
			m.values[key] = kept{tier.Asking.Bytes(), time.Now().Add(tier.ClaimTime)}
		}
	}
	values = make([][]byte, len(keys))
	for i, key := range keys {
		values[i] = append([]byte(nil), m.get(key)...)
	}
	return values, won, nil
}

func (m *Memory) get(key tier.Key) []byte {
	if v := m.values[key]; time.Now().Before(v.until) {
		return v.value
	}
	return nil
}

// Put implements tier.Store.
func (m *Memory) Put(ctx context.Context, records []tier.Record) error {
	unlock, err := m.begin(ctx, &m.Puts)
	if err != nil {
		return err
	}
	defer unlock()
	for _, r := range records {
		m.values[r.Key] = kept{r.Value, time.Now().Add(r.Keep)}
	}
	return nil
}

// Claim implements tier.Store.
func (m *Memory) Claim(ctx context.Context, key tier.Key) (before tier.Claim, failure []byte, err error) {
	unlock, err := m.begin(ctx, &m.Claims)
	if err != nil {
		return 0, nil, err
	}
	defer unlock()
	before = tier.ParseClaim(m.get(key))
	if before.IsMine() {
		m.values[key] = kept{tier.Asking.Bytes(), time.Now().Add(tier.ClaimTime)}
	}
	return before, m.get(tier.FailureKey(key)), nil
}

// Close implements tier.Store.
func (m *Memory) Close() {}

// Asked is how often a key was claimed.
func (m *Memory) Asked() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.Claims
}

// Age makes everything older, as if time had passed for all nodes.
func (m *Memory) Age(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for k, v := range m.values {
		if e, err := tier.Decode(v.value, 1<<30); err == nil {
			e.Stored, e.Until = e.Stored-int64(d), e.Until-int64(d)
			v.value = e.Encode()
		}
		m.values[k] = kept{v.value, v.until.Add(-d)}
	}
}

// Send implements tier.Store.
func (m *Memory) Send(ctx context.Context, to string, messages [][]byte) error {
	unlock, err := m.begin(ctx, new(int))
	if err != nil {
		return err
	}
	defer unlock()
	for _, message := range messages {
		for _, receive := range m.listeners {
			receive(to, message)
		}
	}
	return nil
}

// Listen implements tier.Store. Its subscription has no gaps.
func (m *Memory) Listen(id string, receive func([]byte), _ func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.listeners = append(m.listeners, func(to string, message []byte) {
		if to == id || to == tier.AllNodes {
			receive(message)
		}
	})
}
