package transactions

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/timeline"
)

const latency = 20 * ms

// A refusal is how a node says that a nonce is used. In a batch it comes under status 200.
type refusal struct {
	status, code int
	message      string
}

// An upstream is one honest node. It reads its data when a request arrives.
type upstream struct {
	url string

	mu           sync.Mutex
	line         *timeline.Timeline
	refusal      refusal
	delay        time.Duration // It adds to the latency.
	onlyNonces   bool          // All other requests get 503.
	calls, units int64
}

func newUpstream(t *testing.T, blockTime time.Duration) *upstream {
	u := &upstream{line: &timeline.Timeline{Start: time.Now(), BlockTime: blockTime}}
	u.url = e2e.NewServer(t, u).URL
	return u
}

// with gives access to the fields.
func (u *upstream) with(access func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	access()
}

func (u *upstream) bill() (calls, units int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.calls, u.units
}

// schedule adds the sender's next transaction, so many blocks after the head at which a send would arrive.
func (u *upstream) schedule(sender string, blocks int64) timeline.Transaction {
	u.mu.Lock()
	defer u.mu.Unlock()
	tx := timeline.Transaction{Sender: sender, Nonce: timeline.FirstNonce, Block: u.line.Head(u.line.Now()+latency) + blocks}
	for _, earlier := range u.line.Transactions {
		if earlier.Sender == sender {
			tx.Nonce++
		}
	}
	u.line.Transactions = append(u.line.Transactions, tx)
	return tx
}

// until is the time until a transaction is mined.
func (u *upstream) until(tx timeline.Transaction) time.Duration {
	return u.line.ReplacedAt(tx.Block-1) - u.line.Now()
}

func (u *upstream) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	request, _ := io.ReadAll(r.Body)
	status, body, delay := u.respond(request)
	time.Sleep(latency + delay) // virtual
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	io.WriteString(w, body)
}

func (u *upstream) respond(request []byte) (status int, body string, delay time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	var calls []evm.Call
	isBatch := json.Unmarshal(request, &calls) == nil
	if !isBatch {
		calls = make([]evm.Call, 1)
		json.Unmarshal(request, &calls[0])
	}
	status = http.StatusOK
	var responses []string
	for _, c := range calls {
		if u.onlyNonces && c.Method != "eth_getTransactionCount" {
			return http.StatusServiceUnavailable, `{"message":"unavailable"}`, 0
		}
		u.calls++
		u.units += c.Units()
		member := "result"
		value, failure := u.line.Result(c, u.line.Now())
		if failure != nil {
			if c.Method == "eth_sendRawTransaction" && u.refusal.status != 0 {
				status, failure = u.refusal.status, &evm.Error{Code: u.refusal.code, Message: u.refusal.message}
			}
			member = "error"
			value, _ = json.Marshal(failure)
		}
		responses = append(responses, fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,%q:%s}`, c.ID, member, value))
	}
	if isBatch {
		return http.StatusOK, "[" + strings.Join(responses, ",") + "]", u.delay
	}
	return status, responses[0], u.delay
}
