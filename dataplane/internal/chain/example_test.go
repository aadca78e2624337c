package chain_test

import (
	"fmt"
	"time"

	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

// A balance at "latest" lives for latest_ttl, and is not served at all after the next block or a reorg.
func Example() {
	now := int64(time.Minute)
	c := chain.NewSet(nil).Use(now, 1, []byte("/rpc"), chain.Settings{LatestTTL: int64(2 * time.Second)})
	seeHead := func(number, hash uint64) {
		now += int64(100 * time.Millisecond)
		call := jsonrpc.Subject{About: jsonrpc.Newest, IsHead: true}
		c.Observe(now, c.View(), "main", call, jsonrpc.Evidence{Number: number, Hash: hash})
	}
	seeHead(100, 0xa)

	balance := chain.Result{Upstream: "main", Subject: jsonrpc.Subject{About: jsonrpc.Newest}}
	v := c.View()
	c.Observe(now, v, balance.Upstream, balance.Subject, balance.Evidence)
	stamp, _ := c.Stamp(now, v, balance)
	stored := now
	fmt.Printf("%+v\n", c.Life(now, stamp, stored, false))

	seeHead(101, 0xb)
	fmt.Printf("%+v\n", c.Life(now, stamp, stored, false))

	seeHead(101, 0xc)
	fmt.Printf("%+v\n", c.Life(now, stamp, stored, false))

	// Output:
	// {Span:2000000000 Ended:false Replaced:false}
	// {Span:0 Ended:true Replaced:true}
	// {Span:0 Ended:true Replaced:true}
}
