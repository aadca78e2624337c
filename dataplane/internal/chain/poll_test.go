package chain_test

import (
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/chain"
	"apiproxy.internal/shared/wire"
)

// rotate requests a call for each of several wallets in turn, four times a second.
func (n *node) rotate(c call, wallets int, lasting time.Duration) (polls int) {
	return n.traffic(250*ms, lasting, func(i int) { n.request(i%wallets, c) })
}

// Steady polls come every 1.6 s, or 37 times a minute.
func TestPollsRunWhileTheySaveRequests(t *testing.T) {
	for name, c := range map[string]call{"balance": balance, "null receipt": nullReceipt, "recent receipt": receipt(at(2000))} {
		alone(t, evm, name, func(n *node) {
			between(n, "polls", n.rotate(c, 10, time.Minute), 33, 38)
			between(n, "paid calls of 240", n.paid, 10, 40)
			n.run(5 * sec)
			equal(n, "polls without requests", n.run(time.Minute), 0)
		})
	}
	alone(t, evm, "hits on the block number pay for polls that cheap calls have started", func(n *node) {
		polls := n.traffic(500*ms, time.Minute, func(i int) {
			n.worth = 0
			n.request(0, nullReceipt)
			n.worth = 1
			n.request(i%4, blockNumber(2000))
		})
		between(n, "polls", polls, 35, 38)
	})
}

func TestNoPollsForTrafficThatTheyCannotSave(t *testing.T) {
	// twice requests each call again after so many steps of 250 ms.
	twice := func(c call, steps int) func(*node) int {
		return func(n *node) int {
			return n.traffic(250*ms, 40*sec, func(i int) {
				n.request(i, c)
				n.request(i-steps, c)
			})
		}
	}
	rotate := func(c call) func(*node) int { return func(n *node) int { return n.rotate(c, 10, 40*sec) } }
	bypassing := func(c call) func(*node) int {
		return func(n *node) int {
			e := n.fetch(c)
			return n.traffic(250*ms, 10*sec, func(int) { n.fate(e) })
		}
	}
	for name, traffic := range map[string]func(*node) int{
		"balances that are repeated within latest_ttl": twice(balance, 4),
		"receipts that are repeated within latest_ttl": twice(receipt(at(1990)), 4),
		"balances that are repeated a block later":     twice(balance, 60),
		"null receipts, a block later":                 twice(nullReceipt, 60),
		"one null receipt every 3 s":                   func(n *node) int { return n.repeat(nullReceipt, 3*sec, 40*sec) },
		"a short burst of balances":                    func(n *node) int { return n.rotate(balance, 10, 5*sec) },
		"balances by number, which name no hash":       rotate(balanceAt(1990)),
		"balances for callers who send no-cache":       bypassing(balance),
		"null receipts for such callers":               bypassing(nullReceipt),
		"recent receipts for such callers":             bypassing(receipt(at(2000))),
		"balances on a fast chain":                     func(n *node) int { n.outrunPolls(); return rotate(balance)(n) },
		"receipts too far below the head":              func(n *node) int { n.pollAfter(10*sec, 100); return rotate(receipt(at(2000)))(n) },
		"receipts on a chain that polls lose track of": func(n *node) int { n.loseTrack(); return rotate(receipt(n.newest()))(n) },
		"balances at an upstream that refuses hashes": func(n *node) int {
			for range 8 {
				n.pollAfter(2*time.Minute, 0)
				n.PausePinning(n.now())
			}
			return rotate(balance)(n)
		},
	} {
		alone(t, evm, name, func(n *node) {
			n.poll()
			n.wait(3 * sec)
			equal(n, "polls", traffic(n), 0)
		})
	}
	alone(t, evm, "a fast chain is tried again after a minute", func(n *node) {
		n.outrunPolls()
		n.wait(time.Minute)
		between(n, "polls", n.rotate(balance, 10, 20*sec), 8, 10)
	})
	alone(t, evm, "so is one that polls have lost track of", func(n *node) {
		n.loseTrack()
		n.wait(time.Minute)
		n.isDown = true // The single poll for finality fails, and only steady polls go on.
		between(n, "polls", n.rotate(receipt(n.newest()), 10, 30*sec), 4, 6)
	})
}

// loseTrack has three polls in a row find a head that is too far from the one before.
func (n *node) loseTrack() {
	n.poll()
	for range 3 {
		n.pollAfter(2*sec, 10)
	}
}

// Each wallet repeats its request after 2.5 s. The warm-up comes on top of that.
func TestWarmUpBeforeSteadyPolls(t *testing.T) {
	const (
		none       = 0
		usual      = 3200 * ms
		afterBurst = 12 * sec
	)
	firstPollAfter := func(n *node, request func(i int)) time.Duration {
		clear(n.cache)
		for i := range 100 {
			request(i)
			if n.run(250*ms) > 0 {
				return time.Duration(i)*250*ms - 2500*ms
			}
		}
		return time.Hour
	}
	for name, row := range map[string]struct{ earlier, pause, warmUp time.Duration }{
		"on a new node":                {0, 0, usual},
		"after a short pause":          {30 * sec, 8 * sec, none},
		"after a long pause":           {30 * sec, time.Minute, usual},
		"after polls for a mere burst": {7 * sec, time.Minute, afterBurst},
		"long after such a burst":      {7 * sec, 11 * time.Minute, usual},
	} {
		alone(t, evm, name, func(n *node) {
			n.rotate(balance, 10, row.earlier)
			n.run(row.pause)
			between(n, "warm-up", firstPollAfter(n, func(i int) { n.request(i%10, balance) }), row.warmUp, row.warmUp+500*ms)
		})
	}
	alone(t, evm, "null receipts need none", func(n *node) {
		between(n, "warm-up", firstPollAfter(n, func(i int) { n.request(i%10, nullReceipt) }), none, 500*ms)
	})
	alone(t, evm, "unless the first poll would end balances that are in use", func(n *node) {
		n.lookUp(n.fetch(balance), 1)
		between(n, "warm-up", firstPollAfter(n, func(i int) { n.request(i%10, nullReceipt) }), usual, usual+500*ms)
	})
}

func TestSinglePollForFinality(t *testing.T) {
	for name, row := range map[string]struct {
		call  call
		hits  int
		pause time.Duration
		polls int
	}{
		"hits on final results, to notice a reset": {receipt(at(100)), 20, time.Minute, 1},
		"too few of them":                          {receipt(at(100)), 19, time.Minute, 0},
		"too soon after another node's poll":       {receipt(at(100)), 20, 30 * sec, 0},
		"results that expire by themselves":        {logs(100, noEntries), 20, time.Minute, 0},
		"a block that may have become final":       {balanceAt(1990), 1, time.Minute, 1},
		"the same soon after another node's poll":  {balanceAt(1990), 1, 30 * sec, 0},
		"a block of unknown number":                {balanceByHash(orphan(1990)), 1, time.Minute, 0},
	} {
		alone(t, evm, name, func(n *node) {
			n.hear(wire.ChainNews{Lineage: ids(at(2000)), Final: 1968})
			n.wait(row.pause)
			e := n.fetch(row.call)
			n.wait(3 * sec)
			n.lookUp(e, row.hits)
			equal(n, "polls", n.run(10*sec), row.polls)
		})
	}
	alone(t, evm, "not for callers who send no-cache", func(n *node) {
		n.poll()
		e := n.fetch(receipt(at(100)))
		equal(n, "polls", n.traffic(sec, 70*sec, func(int) { n.expect(e, forever) }), 0)
	})
	alone(t, evm, "the first result with a hash", func(n *node) {
		n.fetch(balanceAt(100))
		equal(n, "polls for a balance", n.run(5*sec), 0)
		n.fetch(receipt(at(100)))
		equal(n, "polls for a receipt", n.run(5*sec), 1)
	})
	alone(t, evm, "a failing one is given up for a minute", func(n *node) {
		n.isDown = true
		equal(n, "polls", n.traffic(sec, 50*sec, func(int) { n.fetch(receipt(at(100))) }), 2)
	})
}

func TestTimeOfTheNextPoll(t *testing.T) {
	// justPolled leaves steady polls running, the last of which has found so many new blocks.
	justPolled := func(n *node, blocks uint64) {
		n.repeat(nullReceipt, 500*ms, 5*sec)
		n.pollAfter(0, blocks)
		n.run(200 * ms)
	}
	for name, row := range map[string]struct {
		blocks uint64
		event  func(*node)
		polls  int
	}{
		"not before the interval":           {0, func(*node) {}, 0},
		"at once for a new head":            {0, func(n *node) { n.height++; n.fetch(blockNumber(n.height)) }, 1},
		"at once after an unread response":  {0, func(n *node) { n.Unread(n.now()) }, 1},
		"not at once if heads come quickly": {1, func(n *node) { n.height++; n.fetch(blockNumber(n.height)) }, 0},
	} {
		alone(t, evm, name, func(n *node) {
			justPolled(n, row.blocks)
			row.event(n)
			equal(n, "polls", n.run(200*ms), row.polls)
		})
	}
	alone(t, evm, "ever later while the provider is down", func(n *node) {
		n.isDown = true
		equal(n, "polls", n.repeat(nullReceipt, 500*ms, time.Minute), 6)
	})
	alone(t, evm, "not while one is running", func(n *node) {
		n.fetch(receipt(at(100)))
		running, _ := n.set.Due(n.now())
		n.wait(2 * sec)
		again, _ := n.set.Due(n.now())
		equal(n, "polls", len(running)+len(again), 1)
	})
}

// The calls cost nothing, so polls never pay. They stop after seven, and the same traffic starts no more.
func TestPollsThatCostMoreThanTheySave(t *testing.T) {
	const unpaidPolls = 7
	freeCalls := func(n *node) int {
		n.worth = 0
		return n.repeat(nullReceipt, 2*sec, 2*time.Minute)
	}
	for name, earlier := range map[string]func(*node){
		"on a new node":             func(*node) {},
		"long after they have lost": func(n *node) { freeCalls(n); n.wait(11 * time.Minute) },
		"long after a smaller debt": func(n *node) { n.worth = 0; n.repeat(nullReceipt, 2*sec, 10*sec); n.wait(11 * time.Minute) },
		"after single polls": func(n *node) {
			for range 5 {
				n.pollAfter(time.Minute, 0)
			}
		},
		"after hits that needed no steady polls": func(n *node) {
			n.poll()
			n.Credit(n.now(), chain.Hit{Stamp: n.fetch(nullReceipt).stamp, Worth: 10})
		},
		"after such hits at another node": func(n *node) { n.hear(wire.ChainNews{Saved: 10_000}) },
	} {
		alone(t, evm, name, func(n *node) {
			earlier(n)
			equal(n, "polls", freeCalls(n), unpaidPolls)
		})
	}
	alone(t, evm, "hits within latest_ttl do not pay for them", func(n *node) {
		polls := n.traffic(2*sec, 2*time.Minute, func(i int) {
			n.worth = 0
			n.request(0, nullReceipt)
			n.worth = 100
			n.request(i, gasPrice)
			n.wait(100 * ms)
			n.request(i, gasPrice)
		})
		between(n, "polls", polls, unpaidPolls, unpaidPolls+1)
	})
}
