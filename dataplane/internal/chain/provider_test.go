package chain_test

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/shared/wire"
)

// This file has a blockchain with its provider and a virtual clock, and the calls that clients send to it.

const (
	ms  = time.Millisecond
	sec = time.Second

	// Each test starts at startTime, when block startHeight has just been mined.
	startTime   = int64(time.Minute)
	startHeight = 2000
	// wallClock is the time of day at instant 0. As on Ethereum, timestamps are no multiples of 12.
	wallClock = 1_800_000_011 * int64(sec)
)

type block struct {
	number       uint64
	hash, parent string
	timestamp    int64
}

func hashOn(branch int, number uint64) string { return fmt.Sprintf("0x%032x%032x", branch+1, number) }

// orphan is a block of a branch that the chain never follows.
func orphan(number uint64) block {
	return block{number: number, hash: hashOn(999, number), parent: hashOn(999, number-1)}
}

func (b block) id() wire.Block { return wire.Block{Number: b.number, Hash: jsonrpc.Digest(b.hash)} }

func (b block) withoutParent() block {
	b.parent = ""
	return b
}

// provider serves a chain whose head is 2000 and whose finalized block is 1968, until a test changes that.
type provider struct {
	time atomic.Int64

	height     uint64
	blockTime  time.Duration // If it is set, blocks come by themselves and have timestamps.
	forks      []uint64      // the first block that each reorg has replaced
	finalLag   uint64        // 0 = the tag "finalized" is unknown
	clockError time.Duration // of the nodes' time of day

	isDown         bool
	polledUpstream string
	override       map[string]chain.Response // by the label of a request

	mu       sync.Mutex
	requests []string // labels: a tag, a block number, or a method with its upstream
}

// now never returns the same instant twice, so the steps of a test have an order.
func (p *provider) now() int64 { return p.time.Add(1) }

// wait lets time pass without polls or messages.
func (p *provider) wait(d time.Duration) { p.time.Add(int64(d)) }

func (p *provider) epoch() int64 { return wallClock + int64(p.clockError) }

func (p *provider) newest() block {
	if p.blockTime == 0 {
		return p.block(p.height)
	}
	return p.block(p.height + uint64((p.now()-startTime)/int64(p.blockTime)))
}

func (p *provider) block(number uint64) block {
	b := block{number: number, hash: p.hash(number), parent: p.hash(number - 1)}
	if p.blockTime != 0 {
		b.timestamp = (wallClock + startTime + (int64(number)-startHeight)*int64(p.blockTime)) / int64(sec)
	}
	return b
}

func (p *provider) hash(number uint64) string {
	branch := 0
	for i, from := range p.forks {
		if from <= number {
			branch = i + 1
		}
	}
	return hashOn(branch, number)
}

// reorg replaces all blocks from that number on.
func (p *provider) reorg(from uint64) { p.forks = append(p.forks, from) }

// restart replaces the whole chain, as a development node does.
func (p *provider) restart(height uint64) {
	p.reorg(0)
	p.height = height
}

var (
	noResponse = chain.Response{}
	rpcError   = chain.Response{OK: true}
)

func quantity(n uint64) chain.Response {
	return chain.Response{OK: true, Result: fmt.Appendf(nil, `"%#x"`, n)}
}

func header(b block) chain.Response {
	const form = `{"number":"%#x","hash":%q,"parentHash":%q,"timestamp":"%#x"}`
	return chain.Response{OK: true, Result: fmt.Appendf(nil, form, b.number, b.hash, b.parent, b.timestamp)}
}

// serve is a chain.Source.
func (p *provider) serve(r chain.Request) chain.Response {
	label, response := p.usualResponse(r)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests = append(p.requests, label)
	if other, isSet := p.override[label]; isSet {
		response = other
	}
	if p.isDown || r.Target != target {
		response = noResponse
	}
	response.Upstream, response.Epoch = cmp.Or(r.Upstream, p.polledUpstream), p.epoch()
	return response
}

func (p *provider) usualResponse(r chain.Request) (label string, response chain.Response) {
	head := p.newest()
	switch r.Method {
	case "eth_chainId":
		return "id@" + cmp.Or(r.Upstream, "any"), quantity(1)
	case "eth_blockNumber":
		return "head@" + r.Upstream, quantity(head.number)
	}
	label = strings.Split(r.Params, `"`)[1]
	switch {
	case label == "latest":
		return label, header(head)
	case label == "finalized" && p.finalLag == 0:
		return label, rpcError
	case label == "finalized":
		return label, header(p.block(head.number - p.finalLag))
	}
	number, _ := strconv.ParseUint(label, 0, 64)
	if number > head.number {
		return fmt.Sprint(number), rpcError
	}
	return fmt.Sprint(number), header(p.block(number))
}

// A call is a client's call together with its result.
type call = chain.Result

func newCall(s jsonrpc.Subject, e jsonrpc.Evidence) call {
	return call{Upstream: "main", Subject: s, Evidence: e}
}

func whole(b block) jsonrpc.Evidence { return jsonrpc.Header(header(b).Result) }

func placed(b block) jsonrpc.Evidence { return jsonrpc.Evidence{Number: b.number, Hash: b.id().Hash} }

// noEntries stands for the last block of an empty list.
var noEntries block

func blockNumber(number uint64) call {
	return newCall(jsonrpc.Subject{About: jsonrpc.Newest, IsHead: true}, jsonrpc.Evidence{Number: number})
}

func latestBlock(b block) call {
	return newCall(jsonrpc.Subject{About: jsonrpc.Newest, IsHead: true}, whole(b))
}

func blockByNumber(b block) call {
	return newCall(jsonrpc.Subject{About: jsonrpc.Numbered, Number: b.number}, whole(b))
}

func blockByHash(b block) call {
	return newCall(jsonrpc.Subject{About: jsonrpc.Hashed, Hash: b.id().Hash}, whole(b))
}

func receipt(b block) call { return newCall(jsonrpc.Subject{About: jsonrpc.Mined}, placed(b)) }

func logs(toBlock uint64, lastEntry block) call {
	return newCall(jsonrpc.Subject{About: jsonrpc.Numbered, Number: toBlock, IsList: true}, placed(lastEntry))
}

func logsByHash(b, lastEntry block) call {
	return newCall(jsonrpc.Subject{About: jsonrpc.Hashed, Hash: b.id().Hash, IsList: true}, placed(lastEntry))
}

func balanceAt(number uint64) call {
	return newCall(jsonrpc.Subject{About: jsonrpc.Numbered, Number: number}, jsonrpc.Evidence{})
}

func balanceByHash(b block) call {
	return newCall(jsonrpc.Subject{About: jsonrpc.Hashed, Hash: b.id().Hash}, jsonrpc.Evidence{})
}

// blockFilter returns the hash of a block without its number.
func blockFilter(b block) call {
	return newCall(jsonrpc.Subject{About: jsonrpc.Newest}, jsonrpc.Evidence{Hash: b.id().Hash})
}

// transaction is the digest of the transaction whose receipt is null.
const transaction = 77

var (
	gasPrice    = newCall(jsonrpc.Subject{About: jsonrpc.Newest}, jsonrpc.Evidence{})
	balance     = newCall(jsonrpc.Subject{About: jsonrpc.Newest, Pinnable: true}, jsonrpc.Evidence{})
	removedLog  = newCall(jsonrpc.Subject{About: jsonrpc.Newest}, jsonrpc.Evidence{Provisional: true, Removed: true})
	nullReceipt = call{Upstream: "main", Subject: jsonrpc.Subject{About: jsonrpc.Mined, Hash: transaction}, Negative: true}
	revert      = call{Upstream: "main", Subject: balance.Subject, Negative: true}
)

func fromSpare(c call) call {
	c.Upstream = "spare"
	return c
}
