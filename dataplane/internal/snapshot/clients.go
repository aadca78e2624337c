package snapshot

import (
	"net/netip"
	"slices"
	"time"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/downstream/clientaddr"
)

// Client is where a request comes from.
type Client struct {
	Addr    netip.Addr
	IsLocal bool // It is on the node's own machine.
}

// ClientOf returns the client behind a peer, as far as trusted proxies name it.
func (s *Snapshot) ClientOf(peer netip.Addr, fields []http1.Field) Client {
	return Client{
		Addr:    clientaddr.Derive(peer, s.Trusted, fields),
		IsLocal: s.AllLocal || clientaddr.IsLocal(peer, fields),
	}
}

// NeedsToken reports whether a client must be a known caller because the configuration does not say who
// is admitted. Requests, the node's pages and its readiness all follow from it.
func (s *Snapshot) NeedsToken(c Client) bool { return !s.statesAdmission && !c.IsLocal }

// strangerMemory is how long a refusal by NeedsToken stays in the status.
const strangerMemory = 15 * time.Minute

// NoteStranger records a refusal by NeedsToken. Behind a proxy on its own machine, that is the node's
// only sign that other machines reach it.
func (s *Snapshot) NoteStranger(now int64) { s.strangerAt.Store(max(now, 1)) }

// HasMetStranger reports whether NoteStranger was called lately.
func (s *Snapshot) HasMetStranger(now int64) bool {
	at := s.strangerAt.Load()
	return at != 0 && now-at < int64(strangerMemory)
}

// Allows reports whether a client may use the proxy at all, if need be with a token.
func (s *Snapshot) Allows(c Client) bool {
	if len(s.Allowed) > 0 {
		return slices.ContainsFunc(s.Allowed, func(p netip.Prefix) bool { return p.Contains(c.Addr) })
	}
	return s.Callers != nil || !s.NeedsToken(c)
}

// WithoutToken is who sends a request that has no token, in a configuration with callers; nil = it is refused.
func (s *Snapshot) WithoutToken(c Client) *Identity {
	if who := s.Identities.At(c.Addr); who != nil {
		return who
	}
	if s.NeedsToken(c) {
		return nil
	}
	return s.anonymous
}

// ShowsPages reports whether a client may read the status and the metrics at the proxy's port: it is on
// this machine, or may use the proxy without a token.
func (s *Snapshot) ShowsPages(c Client, now int64) bool {
	switch {
	case c.IsLocal:
		return true
	case s.Callers == nil:
		return s.Allows(c)
	}
	who := s.WithoutToken(c)
	return s.Allows(c) && who != nil && !who.IsDisabled(now)
}
