//go:build alone && linux

package main

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
)

var serial atomic.Int64

// newName returns eight digits that no earlier request has used.
func newName() string { return fmt.Sprintf("%08d", serial.Add(1)) }

func random(seed string) *rand.Rand {
	return rand.New(rand.NewChaCha8(sha256.Sum256([]byte(seed)))) //nolint:gosec // The content must be repeatable.
}

// positions returns about size bytes of array elements that compress like a wallet's positions.
func positions(seed string, size int) []byte {
	r := random(seed)
	var b []byte
	for i := 0; len(b) < size-450; i++ {
		address := fmt.Sprintf("0x%016x%016x%08x", r.Uint64(), r.Uint64(), r.Uint32())
		b = fmt.Appendf(b, `{"type":"positions","id":"%s-ethereum-asset","attributes":{"name":"Asset %d",`+
			`"quantity":{"int":"%d","decimals":18,"float":%v},"value":%v,"price":%v,`+
			`"changes":{"absolute_1d":%v,"percent_1d":%v},"icon":{"url":"https://cdn.example.test/%s.png"},`+
			`"flags":{"verified":true,"displayable":true},"updated_at":"2026-01-01T10:00:00Z"}},`,
			address, i, r.Int64(), r.Float64(), r.Float64()*1e3, r.Float64(), r.Float64(), r.Float64(), address)
	}
	return bytes.TrimSuffix(b, []byte(","))
}

// A document is the response to one GET. No two have the same data.
type document struct {
	path   string // at the provider
	query  string
	linked bool // it begins with its own URL, as Zerion's do
	data   []byte
	packed []byte // as the provider sends it
}

// text is the document for a caller who reaches the provider at base.
func (d *document) text(base string) []byte {
	if d.linked {
		return fmt.Appendf(nil, `{"links":{"self":"%s%s"},"data":[%s]}`, base, d.path+d.query, d.data)
	}
	return fmt.Appendf(nil, `{"data":[%s]}`, d.data)
}

// price is the member of a coin in CoinGecko's simple/price.
func price(id string) string {
	r := random(id)
	return fmt.Sprintf(`{"usd":%.4f,"usd_24h_change":%v}`, r.Float64()*1e3, r.Float64())
}

// callResult is the result of an eth_call with this data, or the hash of this transaction.
func callResult(data string) string { return fmt.Sprintf("0x%x", sha256.Sum256([]byte(data))) }

var packers = sync.Pool{New: func() any { w, _ := gzip.NewWriterLevel(nil, 4); return w }}

func pack(text []byte) []byte {
	var out bytes.Buffer
	w := packers.Get().(*gzip.Writer)
	defer packers.Put(w)
	w.Reset(&out)
	_, _ = w.Write(text) // A buffer accepts everything.
	_ = w.Close()
	return out.Bytes()
}
