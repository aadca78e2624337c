package snapshot

import (
	"cmp"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/dataplane/internal/metering"
	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/shared/config"
)

// WebSocket is what the sockets to a provider need beside its Plan.
type WebSocket struct {
	MaxConnections int // 0 = any number
	MaxMessage     int // bytes
	Origins        []string

	pool *upstream.Pool                    // nil = the provider's. It keeps no idle connections
	keys map[*admission.Key]*admission.Key // as handshakes send them, where that differs
}

// Handshake is where a handshake goes that was admitted for d, and the key as it is sent.
func (p *Plan) Handshake(d admission.Destination) (*upstream.Pool, *admission.Key) {
	if d.Server != p.Server {
		return d.Server.Pool, d.Key
	}
	return cmp.Or(p.WebSocket.pool, p.Pool), cmp.Or(p.WebSocket.keys[d.Key], d.Key)
}

// applyWebSocket comes after the provider's keys are made.
func (s *State) applyWebSocket(plan *Plan, p *config.Provider, accounts []config.ResolvedAccount) {
	c := p.WebSocket
	if c == nil {
		return
	}
	w := &WebSocket{
		MaxConnections: c.MaxConnections, MaxMessage: int(cmp.Or(c.MaxMessageSize, config.DefaultMaxMessageSize)), Origins: c.Origins,
		keys: map[*admission.Key]*admission.Key{},
	}
	plan.WebSocket = w
	if target, err := upstream.ParseTarget(c.HTTPUpstream()); err == nil { // else none is given
		target.Route = plan.Pool.Target().Route
		w.pool = upstream.NewPool(target, s.dial)
	}
	add := func(k *admission.Key, auth config.Auth) {
		if c.Auth != nil {
			w.keys[k] = s.newKey(plan.Name, k.Name, c.AuthFor(auth), p, plan.Server)
		}
	}
	if accounts == nil {
		add(plan.Key, p.Auth)
	}
	for i, a := range plan.Accounts {
		a.Pushed = pushedOf(p, &accounts[i], a.Windows)
		if first := plan.Accounts[0].Pushed; a.ForCallers != nil && (a.Pushed != nil || first != nil) {
			a.Pushed = cmp.Or(a.Pushed, new(metering.Pushed)) // The zero value makes them free.
			a.Pushed.ForCallers = cmp.Or(first, new(metering.Pushed))
		}
		for j, k := range a.Keys {
			add(k, accounts[i].Keys[j].Auth)
		}
	}
}

// pushedPrice is nil if the messages that an account gets at a provider are free.
func pushedPrice(p *config.Provider, account *config.ResolvedAccount) *config.Pushed {
	if p.WebSocket == nil || account.Upstream != "" {
		return account.Rules.Pushed
	}
	return cmp.Or(p.WebSocket.Pushed, account.Rules.Pushed)
}

// pushedOf charges the periods and the longest window. The others limit the rate of requests.
func pushedOf(provider *config.Provider, account *config.ResolvedAccount, windows []*admission.Window) *metering.Pushed {
	price := pushedPrice(provider, account)
	if price == nil {
		return nil
	}
	p := &metering.Pushed{Pushed: *price, Rule: len(account.Rules.Costs)}
	for i, w := range windows {
		p.Windows[i] = i == 0 || w.Kind == config.Period
	}
	return p
}

// usageRules are the names under which a plan's usage is counted.
func usageRules(plan *config.Plan, pushed *config.Pushed) []string {
	if pushed == nil {
		return plan.RuleNames()
	}
	return append(plan.RuleNames(), config.PushedRule)
}

// keyPlaces adds the parameter in which a provider's WebSocket clients put their key.
func keyPlaces(p config.Provider) config.Auth {
	if w := p.WebSocket; w != nil && w.Auth != nil {
		p.Auth.Param = cmp.Or(p.Auth.Param, w.Auth.Param)
	}
	return p.Auth
}
