// Package order checks in virtual time that callers cannot tell several upstreams from one:
//
//	With the cache off, no result at the head is from an older block than any response that had
//	arrived when its request was sent.
//
// The mocks return the number of its block as each result, so the callers can judge it. They know
// no rule of the product, and allow no exception. TestOrder plays a grid of scenes, and the other
// tests each play one kind of fault.
package order

import (
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
)

var (
	choice = flag.String("scenes", "", "a regular expression for the scenes of TestOrder, such as ^1/2s/outage/busy/level$; prints their figures")
	seed   = flag.Uint64("seed", 1, "draws the traffic, the latencies and the failures")
	trace  = flag.Bool("trace", false, "print every request of the callers and to the upstreams")
)

const ms = time.Millisecond

// These are settings of a provider.
const (
	withPreset   = "preset: alchemy-free"
	withoutChain = "protocol: jsonrpc, plan: large, auth: {type: bearer}"
	withChain    = withoutChain + ", jsonrpc: {chain: evm}"
)

const plans = `plans:
  large: {windows: {day: {limit: 10M, per: day}}}
  small: {windows: {day: {limit: 300, per: day}}}
  tiny: {windows: {day: {limit: 12, per: day}}}
`

func TestMain(m *testing.M) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
	e2e.Main(m)
}

// startCluster starts a standalone node, or several with a controller.
func startCluster(t *testing.T, nodes int, yaml string) *e2e.Cluster {
	t.Helper()
	yaml = plans + yaml
	if nodes == 1 {
		return e2e.Start(t, 1, yaml)
	}
	return e2e.Start(t, nodes, yaml, e2e.Controlled)
}

// newClient returns the i-th client. Each has its own address, so that the limit per_ip does not tie scenes together.
func newClient(t *testing.T, i int) *e2e.Client {
	return e2e.NewClientAt(t, fmt.Sprintf("127.1.0.%d", i+1))
}

// provider is a provider in YAML, with an account at each upstream. They are used in this order.
func provider(settings string, upstreams []*upstream) string {
	order, accounts := "default", "default: {keys: [{value_env: ALCHEMY_API_KEY}]}"
	for i, u := range upstreams[1:] {
		name := "spare"
		if i > 0 {
			name = fmt.Sprint("spare-", i+1)
			order += ", spare"
		}
		accounts += fmt.Sprintf(", %s: {plan: large, upstream: %q, auth: {type: none}}", name, u.URL)
	}
	return fmt.Sprintf("{%s, upstream: %q, order: [%s], accounts: {%s}}", settings, upstreams[0].URL, order, accounts)
}
