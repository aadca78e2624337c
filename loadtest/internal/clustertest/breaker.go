package clustertest

import (
	"time"
)

// Breakers are the settings of the tests here; pause is how long a breaker stays
// open.
func Breakers(pause string) string {
	return HighLimits + `
circuit_breaker: {failure_threshold: 5, success_threshold: 2, timeout: ` + pause + `, half_open_requests: 3}
providers:
  zerion: {upstream: "https://api.zerion.io", auth: {type: basic, username_env: ZERION_API_KEY}, retry: {times: 0}}
  coingecko: {upstream: "https://pro-api.coingecko.com", auth: {type: header, header: x-cg-pro-api-key, value_env: COINGECKO_API_KEY}, retry: {times: 0}}
  alchemy: {upstream: "https://eth-mainnet.g.alchemy.com", auth: {type: path, template: "/v2/{key}", value_env: ALCHEMY_API_KEY}, retry: {times: 0}}
`
}

// BreakerState is a provider's breaker as node i sees it.
func (b *Bench) BreakerState(i int, provider string) string {
	return b.Nodes[i].Status().Providers[provider].State
}

// Everywhere waits until all nodes and the controller see a breaker in a state.
func (b *Bench) Everywhere(provider, state string) {
	b.T.Helper()
	b.Eventually(provider+" is "+state+" everywhere", func() bool {
		for i := range b.Nodes {
			if b.BreakerState(i, provider) != state {
				return false
			}
		}
		return b.Controller.Status().Providers[provider].State == state
	})
}

// Closed is the state of a breaker that lets requests pass.
const Closed = "closed"

// BreakerView is a breaker as the API shows it.
type BreakerView struct {
	State  string `json:"state"`
	Forced *struct {
		State, Reason, Author string
		Until                 *time.Time
	} `json:"forced"`
}

// Breaker is a provider's breaker as the API shows it.
func (c *Admin) Breaker(provider string) BreakerView {
	c.T.Helper()
	var all struct{ Breakers map[string]BreakerView }
	Decode(c.T, c.API("GET", "/api/v1/breakers", "").Body, &all)
	return all.Breakers[provider]
}
