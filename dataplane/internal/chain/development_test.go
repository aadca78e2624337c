package chain_test

import (
	"slices"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/chain"
)

var moved = changed(evm, func(s *chain.Settings) { s.Scope = "second" })

func (n *node) expectDevelopment(want bool) {
	n.t.Helper()
	if got := n.View().IsDevelopment; got != want {
		n.t.Errorf("a development chain: got %t, want %t", got, want)
	}
}

func TestClientVersions(t *testing.T) {
	for version, want := range map[string]bool{
		`"anvil/v1.3.0"`:  true,
		`"anvil\/v1.3.0"`: true,
		`"HardhatNetwork/2.22.0/@nomicfoundation/edr/0.3.5"`:     true,
		`"Ganache/v7.7.3/EthereumJS TestRPC/v7.7.3/ethereum-js"`: true,
		`"EthereumJS TestRPC/v2.13.1/ethereum-js"`:               true,
		`"Geth/anvil/v1.16.0"`:                                   false,
		`"anvilchain/v1"`:                                        false,
		`"EthereumJS/0.10.0/linux/node20"`:                       false,
		`""`:                                                     false,
		`["anvil"]`:                                              false,
	} {
		alone(t, evm, version, func(n *node) {
			n.ObserveClient([]byte(version))
			n.expectDevelopment(want)
		})
	}
}

func TestClientCheckBacksOffUntilItHasAResult(t *testing.T) {
	alone(t, evm, "", func(n *node) {
		var asked []time.Duration
		start := n.now()
		check := func(at time.Duration, result string) {
			n.CheckClient(start+int64(at), func(chain.Request) chain.Response {
				asked = append(asked, at)
				return chain.Response{OK: result != "", Result: []byte(result)}
			})
		}
		for at := time.Duration(0); at < time.Hour; at += 2 * sec {
			check(at, []string{"", "null", `"Geth/v1.16.0"`}[min(len(asked), 2)])
		}
		n.configure(moved)
		check(time.Hour, `"anvil/v1.3.0"`)
		if want := []time.Duration{0, time.Minute, 3 * time.Minute, time.Hour}; !slices.Equal(asked, want) {
			n.t.Errorf("requested at %v, want %v", asked, want)
		}
		n.expectDevelopment(true)
	})
}

func TestDevelopmentMarkHoldsForItsUpstreams(t *testing.T) {
	together(t, evm, "", func(a, b *node) {
		old := a.MarkDevelopment()
		b.hear(old)
		b.expectDevelopment(true)
		b.configure(moved)
		b.expectDevelopment(false)
		b.hear(old)
		b.expectDevelopment(false)
		b.MarkDevelopment()
		b.hear(old)
		b.expectDevelopment(true)
	})
}
