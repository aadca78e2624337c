package order

import (
	"testing"
	"time"

	"apiproxy.internal/loadtest/internal/scripted"
)

// Case 2241: the upstreams hear of each other's transactions 12 s late, as with a private pool.
func TestPendingNonceIsNeverAUsedOne(t *testing.T) {
	// Each is the first upstream's fault during the transaction, and during the read that follows.
	type faults struct{ sending, reading func(scripted.Request) fault }
	ways := map[string]func() faults{
		"the read fails once":    func() faults { return faults{reading: failingOnce(getNonce)} },
		"the read keeps failing": func() faults { return faults{reading: failing(getNonce, 1)} },
		"an outage begins":       func() faults { return faults{reading: outage} },
		"an outage ends":         func() faults { return faults{sending: outage} },
		"an outage lasts":        func() faults { return faults{outage, outage} },
	}
	onOneAndThree(t, func(g *grid) {
		for name, way := range ways {
			for _, blockTime := range []time.Duration{ethereumBlockTime, 2 * time.Second} {
				tr := g.add(name, withPreset, blockTime, 0, 0)
				tr.chain.gossip = 12 * time.Second
				tr.script = func() {
					for range 5 {
						f := way()
						tr.first.setFault(f.sending)
						tr.repeat(1, 0, readBalance) // It lets the nodes notice an outage.
						nonce := tr.chain.nextNonce()
						isSent := tr.ask(tr.next(), payment(nonce))[0] != ""
						tr.first.setFault(f.reading)
						for i := 0; isSent && i < 3; i++ {
							tr.judgeNonce(tr.ask(tr.next(), readPending)[0], nonce)
							time.Sleep(time.Second) // virtual
						}
					}
					time.Sleep(tr.chain.gossip) // virtual
					sent := tr.chain.nextNonce()
					if got, _ := tr.ask(tr.next(), readPending)[0].number(); sent == 0 || got != sent {
						tr.errorf("got the pending nonce %d after %d transactions that both upstreams know, want as many and at least 1", got, sent)
					}
					tr.wantOrder()
				}
			}
		}
	})
}

func failingOnce(method string) func(scripted.Request) fault {
	hasFailed := false
	return func(q scripted.Request) fault {
		if hasFailed || q.Calls[0].Method != method {
			return works
		}
		hasFailed = true
		return unavailable
	}
}
