// Package evm is a fake provider of Ethereum's JSON-RPC API. Its chain advances with time and
// reorganises on a schedule. A result depends only on the call and the height of the head, so a
// test can tell when a response was last correct.
package evm

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"time"
)

// FirstHead is the height of the head at Chain.Start.
const FirstHead = 5_000_000

// Chain describes a chain. It is never modified.
type Chain struct {
	Start     time.Time
	BlockTime time.Duration
	// ReorgEvery is the distance between forks, at least 3; 0 = none. Forks are one and two
	// blocks deep in turn, and are abandoned when the next block arrives.
	ReorgEvery int64
	// Finality is the depth of the finalized block, at least 2; 0 = the tags finalized and safe are unknown.
	Finality int64
	// Transactions is the number in each block; a receipt has about ReceiptBytes.
	Transactions int
}

// ReceiptBytes is the approximate size of one receipt.
const ReceiptBytes = 1700

// Head is the height of the newest block at t.
func (c Chain) Head(t time.Time) int64 { return FirstHead + int64(max(t.Sub(c.Start), 0)/c.BlockTime) }

// Time is when the head reaches a height.
func (c Chain) Time(height int64) time.Time {
	return c.Start.Add(time.Duration(height-FirstHead) * c.BlockTime)
}

// block identifies a block.
type block struct {
	number int64
	forked bool // it will be replaced
}

// at is the block with that number on the chain that ends at head.
func (c Chain) at(number, head int64) block {
	if c.ReorgEvery == 0 {
		return block{number: number}
	}
	fork := head - head%c.ReorgEvery
	depth := 1 + fork/c.ReorgEvery%2
	return block{number, head < fork+depth && number >= fork}
}

// ancestor is the block with that number on the chain that ends with b.
func (c Chain) ancestor(b block, number int64) block {
	if b.forked {
		return c.at(number, b.number)
	}
	return block{number: number}
}

// hash ends with the block's identity, so that finding a block by it needs no index.
func (b block) hash() string {
	id := b.number * 2
	if b.forked {
		id++
	}
	return tagged("block", id)
}

// maxTransactions bounds the index of a transaction in its block.
const maxTransactions = 1 << 16

// TransactionHash names a transaction. A replacement block has the same transactions.
// Until the head reaches its block, the transaction is pending.
func TransactionHash(number int64, index int) string {
	return tagged("transaction", number*maxTransactions+int64(index))
}

func tagged(kind string, id int64) string { return fmt.Sprintf("%.50s%016x", digest(kind, id), id) }

// untag is the inverse of tagged.
func untag(kind, hash string) (id int64, ok bool) {
	if len(hash) != 66 {
		return 0, false
	}
	id, err := strconv.ParseInt(hash[50:], 16, 64)
	return id, err == nil && id >= 0 && tagged(kind, id) == hash
}

// digest is 32 bytes in hexadecimal that depend on all arguments.
func digest(of ...any) string { return fmt.Sprintf("%#x", sha256.Sum256(fmt.Appendln(nil, of...))) }
