package config

import (
	"cmp"
	"strings"
)

// DefaultMaxMessageSize is what go-ethereum's client accepts.
const DefaultMaxMessageSize = 32 << 20

// WebSocket lets callers open sockets to a provider.
type WebSocket struct {
	// MaxConnections is how many sockets the cluster may have open; 0 (absent) = any number.
	MaxConnections int `json:"max_connections,omitempty" range:"1..1000000"`
	// MaxMessageSize holds in both directions; 0 (absent) = 32MiB.
	MaxMessageSize ByteSize `json:"max_message_size,omitempty" range:"1KiB..128MiB"`
	// Origins are the pages, such as "https://app.example", whose scripts may open sockets.
	Origins []string `json:"origins,omitempty"`
	// Upstream and Auth replace the provider's, except for accounts with their own upstream.
	// An Auth that names no secret sends the key that a request would have.
	Upstream string `json:"upstream,omitempty"`
	Auth     *Auth  `json:"auth,omitempty"`
	// Pushed replaces the plan's price for this provider, except for accounts with their own upstream.
	Pushed *Pushed `json:"pushed,omitempty"`
}

// Pushed is what a message costs that the provider sends on a socket without being called.
type Pushed struct {
	PerMessage Units `json:"per_message,omitempty" range:"0..1M"`
	PerByte    Units `json:"per_byte,omitempty" range:"0..1k"`
	// PerKilobyte is for prices below a thousandth of a unit per byte. A kilobyte has 1,000 bytes.
	PerKilobyte Units `json:"per_kilobyte,omitempty" range:"0..1M"`
}

// PushedRule stands for pushed messages where usage is listed by rule.
const PushedRule = "(pushed)"

// HTTPUpstream is Upstream with the scheme of its handshake.
func (w *WebSocket) HTTPUpstream() string {
	if strings.HasPrefix(w.Upstream, "ws://") || strings.HasPrefix(w.Upstream, "wss://") {
		return "http" + w.Upstream[len("ws"):]
	}
	return w.Upstream
}

// HasSecret reports whether sockets have a key of their own. w may be nil.
func (w *WebSocket) HasSecret() bool {
	return w != nil && w.Auth != nil && cmp.Or(w.Auth.Value, w.Auth.Username) != nil
}

// AuthFor is how a handshake is authenticated where a request has key.
func (w *WebSocket) AuthFor(key Auth) Auth {
	if w.Auth == nil {
		return key
	}
	auth, secret := *w.Auth, cmp.Or(key.Value, key.Username)
	switch {
	case w.HasSecret(), auth.Type == AuthNone:
	case auth.Type == AuthBasic:
		auth.Username, auth.Password = secret, key.Password
	default:
		auth.Value = secret
	}
	return auth
}

// explain is the price in words. p may be nil.
func (p *Pushed) explain() []string {
	if p == nil || *p == (Pushed{}) {
		return nil
	}
	var terms []string
	if p.PerMessage > 0 {
		terms = append(terms, amount(p.PerMessage))
	}
	if p.PerByte > 0 {
		terms = append(terms, amount(p.PerByte)+" per byte")
	}
	if p.PerKilobyte > 0 {
		terms = append(terms, amount(p.PerKilobyte)+" per kilobyte")
	}
	return []string{"a pushed message costs " + strings.Join(terms, " + ")}
}

func (r *report) webSocket(path string, p *Provider) {
	w := p.WebSocket
	if w == nil {
		return
	}
	r.pushedPrice(child(path, "pushed"), p)
	switch at := child(path, "auth"); {
	case w.Auth == nil:
	case w.Auth.Type == "":
		r.refuse(child(at, "type"), "is missing", "specify where the key goes, such as {type: query, param: key}")
	case w.HasSecret() && p.Accounts != nil:
		r.refuse(at, "names a secret, but the provider's keys are those of its accounts", "remove the secret: the account's key is sent")
	default:
		r.auth(at, w.Auth, w.HasSecret() || p.Auth.Type == AuthNone)
	}
	switch at, target := child(path, "upstream"), strings.TrimSuffix(w.HTTPUpstream(), "/"); {
	case w.Upstream == "":
	case !strings.HasPrefix(strings.ToLower(target), "http"):
		r.refuse(at, "is not a ws or wss URL", `write "wss://host", with a port or a base path if need be`)
	default:
		r.upstream(at, target, w.AuthFor(p.Auth))
	}
	r.origins(child(path, "origins"), w.Origins)
}

// pushedPrice warns of a price that has no effect, and of a network that is known to need its own.
func (r *report) pushedPrice(path string, p *Provider) {
	planned := p.Plan != "" || p.Accounts != nil
	solana := strings.HasPrefix(p.Upstream, "https://solana-") && strings.Contains(p.Upstream, ".g.alchemy.com")
	switch priced := p.WebSocket.Pushed != nil; {
	case priced && !planned:
		r.warn(path, "has no effect: the provider has no plan", "set a plan, or remove the price")
	case !priced && planned && solana:
		r.warn(path, "is missing: Alchemy charges 200 times less for Solana's subscriptions than for those of other networks", "set it to {per_kilobyte: 0.2}")
	}
}

// fitWebSocket removes from a preset's websocket what the provider's own fields have outdated: a key
// for another upstream must not go to the preset's.
func fitWebSocket(preset, own *node) *node {
	w := preset.get("websocket")
	if w == nil {
		return preset
	}
	if own.get("upstream") != nil {
		w = w.without("upstream")
	}
	if t := own.get("auth").get("type"); own.get("websocket").get("auth").get("type") != nil || (t != nil && !t.equal(preset.get("auth").get("type"))) {
		w = w.without("auth")
	}
	return preset.with("websocket", w)
}
