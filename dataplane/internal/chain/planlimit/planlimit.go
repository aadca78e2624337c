// Package planlimit remembers which accounts share a limit of their plans. A read that exceeds such
// a limit is not sent to a second account, which would charge for the same error.
//
// The names of plans do not tell: a spare at another vendor may inherit the provider's plan, and two
// plans may have the same limit. So the errors are compared.
//
// Pure: instants are nanoseconds of the node's clock. Safe for simultaneous use.
package planlimit

import (
	"hash/maphash"
	"regexp"
	"sync"
	"time"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

const (
	// lifetime is how long an account is not asked again. Its owner may upgrade the plan meanwhile.
	lifetime = int64(10 * time.Minute)
	// maxEntries bounds the memory of one provider.
	maxEntries = 1024
)

// Limit identifies a kind of error for one method or route.
type Limit uint64

var (
	seed         = maphash.MakeSeed()
	errorMessage = []string{"error", "message"}
	// hexadecimal matches the parts of a message that depend on the request, such as a suggested range.
	hexadecimal = regexp.MustCompile(`0x[0-9a-fA-F]+`)
)

// OfCall is the limit in the response to a JSON-RPC call. The method is empty for a whole batch.
func OfCall(method, response []byte) Limit {
	message := hexadecimal.ReplaceAll(jsonrpc.At(response, errorMessage), nil)
	return Limit(maphash.Comparable(seed, [2]string{string(method), string(message)}))
}

// OfRoute is the limit in any other response. Its body is left out, because it often has a time or an id.
func OfRoute(route []byte, status int) Limit {
	return Limit(maphash.Bytes(seed, route) + uint64(status))
}

type entry struct {
	account string
	limit   Limit
}

// Memory is for the accounts of one provider. The zero value is empty.
type Memory struct {
	mu    sync.Mutex
	until map[entry]int64
}

// Add records that an account has responded with the same limit as an earlier one.
func (m *Memory) Add(now int64, account string, limit Limit) {
	m.AddUntil(now+lifetime, account, limit)
}

// AddUntil is Add for an error that may pass sooner.
func (m *Memory) AddUntil(until int64, account string, limit Limit) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.until == nil || len(m.until) == maxEntries {
		m.until = make(map[entry]int64)
	}
	m.until[entry{account, limit}] = until
}

// Has reports whether an account is known to have a limit.
func (m *Memory) Has(now int64, account string, limit Limit) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return now < m.until[entry{account, limit}]
}
