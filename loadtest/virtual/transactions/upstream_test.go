package transactions

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/scripted"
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
	failing      string        // A request with this method gets 503, or every request for "*".
	failsWith    int           // It replaces that status, unless it is 0.
	lag          time.Duration // It sees each block so much later.
	calls, units int64

	override func(evm.Call) (_ scripted.Outcome, isHandled bool) // It may be nil.
}

func newUpstream(t *testing.T, blockTime time.Duration) *upstream {
	u := &upstream{line: &timeline.Timeline{Start: time.Now(), BlockTime: blockTime}}
	u.url = e2e.NewServer(t, scripted.Upstream(t, u.respond)).URL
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

func (u *upstream) respond(q scripted.Request) scripted.Response {
	u.mu.Lock()
	defer u.mu.Unlock()
	fails := func(c evm.Call) bool {
		return (u.onlyNonces && c.Method != "eth_getTransactionCount") || u.failing == c.Method || u.failing == "*"
	}
	if slices.ContainsFunc(q.Calls, fails) {
		return scripted.Response{Status: cmp.Or(u.failsWith, http.StatusServiceUnavailable), Body: `{"message":"unavailable"}`, Delay: latency}
	}
	return q.Respond(latency+u.delay, func(c evm.Call) scripted.Outcome {
		u.calls++
		u.units += c.Units()
		if u.override != nil {
			if outcome, isHandled := u.override(c); isHandled {
				return outcome
			}
		}
		value, failure := u.line.Result(c, max(u.line.Now()-u.lag, 0))
		switch {
		case failure == nil:
			return scripted.Result(string(value))
		case c.Method == "eth_sendRawTransaction" && u.refusal.status != 0:
			return scripted.Error(u.refusal.status, u.refusal.code, u.refusal.message)
		}
		return scripted.Error(http.StatusOK, failure.Code, failure.Message)
	})
}

// bodyFor returns the body of the response to a direct request.
func (u *upstream) bodyFor(request string) string {
	return u.respond(scripted.Read(httptest.NewRecorder(), httptest.NewRequest("POST", "/", strings.NewReader(request)))).Body
}
