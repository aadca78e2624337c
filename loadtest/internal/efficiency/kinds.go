package efficiency

import (
	"fmt"
	"net/http"
	"strings"
	"sync"

	"apiproxy.internal/loadtest/fakeprovider/evm"
)

// kind is a line of a bill.
type kind int

const (
	nullReceipts kind = iota
	headCalls
	ownCalls
	failingCalls
	recentLogs
	spelledCalls
	otherCalls
	kinds
)

var kindNames = [kinds]string{
	nullReceipts: "polls for a receipt that is still null",
	headCalls:    "head and gas price",
	ownCalls:     "the nodes' own polls",
	failingCalls: "calls that revert or fail otherwise",
	recentLogs:   "logs of overlapping recent ranges",
	spelledCalls: "calls that differ in the letter case of an address",
	otherCalls:   "all other calls",
}

// kindOf classifies a caller's call, also after a node has changed its block parameters.
func kindOf(c evm.Call, result []byte) kind {
	params := lowerParams(c)
	switch {
	case c.Method == "eth_getTransactionReceipt" && string(result) == "null":
		return nullReceipts
	case c.Method == "eth_blockNumber", c.Method == "eth_gasPrice", strings.HasPrefix(c.Method, "eth_getBlockBy") && strings.Contains(params, "false"):
		return headCalls
	case c.Method == "eth_call" && strings.Contains(params, `"`+evm.FailingPrefix):
		return failingCalls
	case c.Method == "eth_getLogs" && strings.Contains(params, `"`+watchedPrefix):
		return recentLogs
	case c.Method == "eth_call" && strings.Contains(params, `"`+strings.ToLower(spelledPrefix)):
		return spelledCalls
	}
	return otherCalls
}

func lowerParams(c evm.Call) string { return strings.ToLower(fmt.Sprintf("%s", c.Params)) }

type unitsByKind [kinds]int64

func (u unitsByKind) total() (sum int64) {
	for _, units := range u {
		sum += units
	}
	return sum
}

// charges is what a provider has charged.
type charges struct {
	units    unitsByKind
	ownBytes int64 // of the responses to the nodes' own calls
}

// ledger collects the charges of a provider.
type ledger struct {
	mu sync.Mutex
	charges
}

func (l *ledger) served(r *http.Request, c evm.Call, result []byte) {
	k, size := kindOf(c, result), int64(0)
	if r.UserAgent() != userAgent {
		k, size = ownCalls, evm.WireSize(result)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.units[k] += c.Units()
	l.ownBytes += size
}

// take returns the charges since the last take.
func (l *ledger) take() charges {
	l.mu.Lock()
	defer l.mu.Unlock()
	taken := l.charges
	l.charges = charges{}
	return taken
}
