package evm

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Provider serves a Chain over HTTP, and counts. Set its fields before the first request.
type Provider struct {
	Chain Chain
	// Behave decides on the n-th request, counted from 1: its latency, and whether it gets 503.
	// Nil serves all at once.
	Behave func(n int64) (latency time.Duration, fail bool)
	// Served, if not nil, is told of each call that is charged. The result is nil if the call failed.
	Served func(r *http.Request, call Call, result []byte)

	Requests atomic.Int64
	Receipts atomic.Int64 // calls of eth_getBlockReceipts that were served
	Units    atomic.Int64 // of the calls that were served
	Bytes    atomic.Int64 // of response bodies, as sent
}

const maxRequest = 1 << 20

// ServeHTTP serves a call or a batch, from the chain as it is after the latency.
func (p *Provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n := p.Requests.Add(1)
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequest))
	batch := bytes.HasPrefix(bytes.TrimSpace(body), []byte("["))
	if !batch {
		body = fmt.Appendf(nil, "[%s]", body)
	}
	var calls []Call
	if err != nil || json.Unmarshal(body, &calls) != nil || len(calls) == 0 {
		http.Error(w, "expected JSON-RPC calls with positional params, 1 MiB at most", http.StatusBadRequest)
		return
	}
	if p.Behave != nil {
		latency, fail := p.Behave(n)
		select {
		case <-time.After(latency):
		case <-r.Context().Done():
			return
		}
		if fail {
			http.Error(w, "unavailable", http.StatusServiceUnavailable)
			return
		}
	}
	head := p.Chain.Head(time.Now())
	out := appendList(nil, len(calls), func(dst []byte, i int) []byte { return p.respond(dst, r, calls[i], head) })
	if !batch {
		out = out[1 : len(out)-1]
	}
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") && len(out) >= compressFrom {
		out = compress(out)
		w.Header().Set("Content-Encoding", "gzip")
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(out)))
	p.Bytes.Add(int64(len(out)))
	_, _ = w.Write(out) // fails only if the client has left
}

func (p *Provider) respond(dst []byte, r *http.Request, call Call, head int64) []byte {
	p.Units.Add(call.Units())
	if call.Method == "eth_getBlockReceipts" {
		p.Receipts.Add(1)
	}
	if call.ID == nil {
		call.ID = []byte("null")
	}
	member := "result"
	value, failure := p.Chain.Result(call, head)
	if p.Served != nil {
		p.Served(r, call, value)
	}
	if failure != nil {
		member = "error"
		value, _ = json.Marshal(failure) // Numbers and strings do not fail.
	}
	return fmt.Appendf(dst, `{"jsonrpc":"2.0","id":%s,%q:%s}`, call.ID, member, value)
}

const compressFrom = 1024

var compressors = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

func compress(body []byte) []byte {
	var out bytes.Buffer
	w := compressors.Get().(*gzip.Writer)
	defer compressors.Put(w)
	w.Reset(&out)
	_, _ = w.Write(body) // a buffer does not fail
	_ = w.Close()
	return out.Bytes()
}

// WireSize is the size of a response with that result, for a client that accepts gzip.
func WireSize(result []byte) int64 {
	body := fmt.Appendf(nil, `{"jsonrpc":"2.0","id":1,"result":%s}`, result)
	if len(body) >= compressFrom {
		body = compress(body)
	}
	return int64(len(body))
}
