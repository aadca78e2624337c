package planlimit

import (
	"fmt"
	"testing"
)

func logsLimit(method string, blocks, from int) Limit {
	const format = `{"id":%[2]d,"error":{"message":"up to a %[1]d block range; try [%#[2]x, %#[2]x]"}}`
	return OfCall([]byte(method), fmt.Appendf(nil, format, blocks, from))
}

func TestMemoryKnowsOnlyTheSameLimit(t *testing.T) {
	var m Memory
	m.Add(0, "spare", logsLimit("eth_getLogs", 10, 1))
	m.Add(0, "spare", OfRoute([]byte("/coins/*"), 401))
	for _, row := range []struct {
		name, account string
		now           int64
		limit         Limit
		want          bool
	}{
		{"another range", "spare", lifetime - 1, logsLimit("eth_getLogs", 10, 0xabc), true},
		{"later", "spare", lifetime, logsLimit("eth_getLogs", 10, 1), false},
		{"another account", "third", 0, logsLimit("eth_getLogs", 10, 1), false},
		{"a wider limit", "spare", 0, logsLimit("eth_getLogs", 2000, 1), false},
		{"another method", "spare", 0, logsLimit("trace_filter", 10, 1), false},
		{"the route", "spare", 0, OfRoute([]byte("/coins/*"), 401), true},
		{"another route", "spare", 0, OfRoute([]byte("/nfts/*"), 401), false},
	} {
		if got := m.Has(row.now, row.account, row.limit); got != row.want {
			t.Errorf("%s: got %v", row.name, got)
		}
	}
}

func TestMemoryIsBounded(t *testing.T) {
	var m Memory
	for limit := range Limit(3 * maxEntries) {
		m.Add(0, "spare", limit)
		if len(m.until) > maxEntries || !m.Has(0, "spare", limit) {
			t.Fatalf("%d entries after limit %d", len(m.until), limit)
		}
	}
}
