package clients

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/gorilla/websocket"
)

// fault is what is wrong with a provider.
type fault string

const (
	noFault fault = "one backend"
	// lateBackend has a quarter of the upstream's requests served by a backend that lags.
	lateBackend fault = "late backend"
	// badSpare has an upstream that fails during outageStep, and a spare that lags and is pruned.
	badSpare fault = "pruned spare"
)

const (
	outageStep = 1
	// slowResponse delays every sixth response of the main upstream, for hedges and merged calls.
	slowResponse = 60 * time.Millisecond
)

// provider is the fronts before two go-ethereum nodes, of which one is one or two steps late.
type provider struct {
	fault   fault
	history *history

	mu         sync.RWMutex // No call sees a step half done.
	head, late *geth
}

func (p *provider) advance(t *testing.T, step int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	began := time.Now()
	p.head.advance(t, step)
	p.late.advance(t, step-1-step%2)
	p.history.changes = append(p.history.changes, span{began, time.Now()})
}

func (p *provider) serveMain(w http.ResponseWriter, r *http.Request) {
	if websocket.IsWebSocketUpgrade(r) {
		p.head.server.WebsocketHandler([]string{"*"}).ServeHTTP(w, r)
		return
	}
	from, delay := headBackend, time.Duration(0)
	if p.fault == lateBackend && rand.IntN(4) == 0 {
		from = laggingBackend
	}
	if rand.IntN(6) == 0 {
		delay = slowResponse
	}
	p.serve(w, r, from, delay)
}

func (p *provider) serveSpare(w http.ResponseWriter, r *http.Request) { p.serve(w, r, spareBackend, 0) }

// serve responds to a call or a batch. The delay follows the execution, so a block can pass a response.
func (p *provider) serve(w http.ResponseWriter, r *http.Request, from backend, delay time.Duration) {
	body, _ := io.ReadAll(r.Body)
	batch := bytes.HasPrefix(body, []byte("["))
	if !batch {
		body = fmt.Appendf(nil, "[%s]", body)
	}
	var calls []rpcCall
	if err := json.Unmarshal(body, &calls); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	serial, _ := strconv.Atoi(strings.TrimPrefix(r.UserAgent(), readAgent)) // It is 0 for a node's own calls.
	var responses []string
	for _, c := range calls {
		a := p.execute(c, from)
		a.serial = serial
		p.history.addAnswer(a)
		if a.reply == outageReply {
			http.Error(w, "unavailable", http.StatusServiceUnavailable)
			return
		}
		responses = append(responses, fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,%s}`, c.ID, a.reply))
	}
	text := strings.Join(responses, ",")
	if batch {
		text = "[" + text + "]"
	}
	select {
	case <-time.After(delay):
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, text)
	case <-r.Context().Done():
	}
}

func (p *provider) execute(c rpcCall, from backend) answer {
	p.mu.RLock()
	defer p.mu.RUnlock()
	right := p.head.reply(c)
	a := answer{from: from, call: c, reply: right, step: p.head.step, lateStep: p.late.step}
	switch {
	case from == laggingBackend:
		a.reply = p.late.reply(c)
	case from == spareBackend:
		a.reply = pruned(c, p.late.reply(c))
	case p.fault == badSpare && a.step == outageStep:
		a.reply = outageReply
	}
	a.faulty, a.at = a.reply != right, time.Now()
	return a
}

// pruned is the reply of a node that reports no error for the logs and receipts that it lacks.
func pruned(c rpcCall, reply string) string {
	height := heightIn(reply)
	old := height > 0 && height <= oldBlocks
	switch {
	case c.Method == "eth_getLogs" && (old || strings.HasPrefix(reply, `"error"`)), c.Method == "eth_getBlockReceipts" && old:
		return emptyReply
	case c.Method == "eth_getTransactionReceipt" && old:
		return nullReply
	}
	return reply
}

// heightIn is the highest block of the blocks, receipts or logs in a reply, or 0.
func heightIn(reply string) (height int) {
	var entries []struct{ Number, BlockNumber hexutil.Uint }
	list := strings.TrimPrefix(reply, `"result":`)
	if !strings.HasPrefix(list, "[") {
		list = "[" + list + "]"
	}
	_ = json.Unmarshal([]byte(list), &entries) // Other replies name no block.
	for _, e := range entries {
		height = max(height, int(e.Number), int(e.BlockNumber))
	}
	return height
}
