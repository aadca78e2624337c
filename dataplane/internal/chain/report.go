package chain

import (
	"fmt"
	"strconv"

	"apiproxy.internal/dataplane/internal/chain/serving"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/shared/wire"
)

// historyTries is how many blocks are requested for a proof of history, because an empty one proves nothing. They
// are ever further apart, because empty blocks come in runs.
const historyTries = 8

// Speaks takes the dialect of a request, and reports whether the upstreams' heads can be compared. A chain keeps its
// dialect once a report has worked, so that a stray method changes nothing.
func (c *Chain) Speaks(now int64, d jsonrpc.Dialect, isEVM bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if d == jsonrpc.NoDialect && c.dialect == jsonrpc.NoDialect && isEVM {
		d = jsonrpc.Ethereum
	}
	if d != jsonrpc.NoDialect && d != c.dialect && (c.dialect == jsonrpc.NoDialect || !c.order.HasHead()) {
		if c.dialect != jsonrpc.NoDialect {
			c.forgetUpstreams(now)
		}
		c.dialect = d
	}
	return c.dialect != jsonrpc.NoDialect
}

// caller returns a function that sends calls to one upstream.
func (c *Chain) caller(source Source, name string) (call func(method, params string) Response, d jsonrpc.Dialect) {
	c.mu.Lock()
	defer c.mu.Unlock()
	request := c.request("", "")
	request.Upstream = name
	return func(method, params string) Response {
		request.Method, request.Params = method, params
		return c.set.send(source, request)
	}, c.dialect
}

// RequestReport asks an upstream for its newest block, and waits for the source.
func (c *Chain) RequestReport(clock func() int64, source Source, name string) serving.Report {
	call, dialect := c.caller(source, name)
	got := serving.Report{SentAt: clock(), MadeAt: serving.Never}
	var response Response
	var timestamp int64
	if dialect == jsonrpc.Solana {
		response = call("getSlot", `[{"commitment":"confirmed"}]`)
		got.Height, _ = strconv.ParseUint(string(response.Result), 10, 60) // An error is 0.
		got.IsHeadless = response.LacksMethod
		if got.Height != 0 {
			timestamp, _ = strconv.ParseInt(string(call("getBlockTime", fmt.Sprintf("[%d]", got.Height)).Result), 10, 64)
		}
	} else {
		response = call(PollMethod, `["latest",false]`)
		head := jsonrpc.Header(response.Result)
		got.Height, timestamp = head.Number, head.Timestamp
		if got.Height == 0 && clock()-got.SentAt < int64(serving.ReportTimeout) { // One broken method must not end a term.
			number := call("eth_blockNumber", "[]")
			got.Height, got.IsHeadless = jsonrpc.Quantity(number.Result), response.LacksMethod && number.LacksMethod
		}
	}
	if timestamp >= maxTimestamp { // Some chains count milliseconds.
		timestamp /= 1000
	}
	got.Epoch = response.Epoch
	if timestamp > 0 && timestamp < maxTimestamp {
		got.MadeAt = timestamp*second - got.Epoch
	}
	return got
}

// maxTimestamp is in the year 2242, and fits nanoseconds.
const maxTimestamp = 1 << 33

// NoteReport takes in a report, and tells the other nodes. See serving.State.NoteReport.
func (c *Chain) NoteReport(now int64, name string, got serving.Report, isLate bool) []serving.Request {
	return c.note(now, name, func() {
		if c.order.NoteReport(now, name, got, isLate) {
			c.stalls.Observe(now, name, got.Height, c.head.Number)
			c.noteHeight(now, name, got.Height, false)
			c.set.publish(wire.ChainNews{Chain: c.id, Upstream: name, Height: got.Height, IsReport: got.MadeAt != serving.Never})
		}
	})
}

// NoteOverdue follows a request for a report that has taken serving.ReportTimeout.
func (c *Chain) NoteOverdue(now int64, name string) []serving.Request {
	return c.note(now, name, func() { c.order.NoteOverdue(now, name) })
}

// RequestHistory asks a spare for the receipts of an old block, and waits for the source.
func (c *Chain) RequestHistory(clock func() int64, source Source, r serving.Request) {
	call, _ := c.caller(source, r.Upstream)
	var response Response
	for i := uint64(0); i < historyTries && i*i < r.Block; i++ {
		response = call("eth_getBlockReceipts", fmt.Sprintf(`["%#x"]`, r.Block-i*i))
		if response.LacksMethod { // Logs are kept with the receipts.
			response = call("eth_getLogs", fmt.Sprintf(`[{"fromBlock":"%#x","toBlock":"%#[1]x"}]`, r.Block-i*i))
		}
		if string(response.Result) != "[]" {
			break
		}
	}
	hasReceipts := jsonrpc.At(response.Result, []string{"0", "blockNumber"}) != nil
	c.mu.Lock()
	defer c.mu.Unlock()
	c.order.NoteHistory(clock(), r, hasReceipts, response.OK)
	c.wake()
}

func (c *Chain) note(now int64, name string, apply func()) []serving.Request {
	c.mu.Lock()
	defer c.mu.Unlock()
	apply()
	if c.order.KeepsFromServing(now, name) {
		c.set.publishIfRoom(wire.ChainNews{Chain: c.id, Upstream: name, HasFailed: true})
	}
	c.publishTerm(now)
	c.wake()
	return c.order.TakeRequests(now)
}
