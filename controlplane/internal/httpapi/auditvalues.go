package httpapi

import (
	"cmp"
	"strings"
	"time"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/shared/status"
)

// Commands change no configuration, so the audit takes their old values from the status.

// changed records one value that a command has changed.
func (c *call) changed(from, to any, path ...string) {
	c.changes = append(c.changes, document.Changed(strings.Join(path, "."), from, to))
}

// findAccount returns the zero value if the status has no such account.
func (s *Server) findAccount(provider, name string) status.Account {
	for _, a := range s.options.Backend.Status().Providers[provider].Accounts {
		if a.Name == name {
			return a
		}
	}
	return status.Account{}
}

// findWindow returns the zero value if the status has no such window.
func (s *Server) findWindow(name WindowName) status.Window {
	var windows []status.Window
	if name.Caller == "" {
		windows = s.findAccount(name.Provider, name.Account).Windows
	} else {
		windows = s.budgetWindows(name.Caller, name.Provider)
	}
	for _, w := range windows {
		if w.Name == name.Window {
			return w
		}
	}
	return status.Window{}
}

func (s *Server) budgetWindows(caller, provider string) (windows []status.Window) {
	for _, b := range s.options.Backend.Status().Budgets {
		if b.Caller != caller || b.Provider != provider {
			continue
		}
		for _, w := range b.Windows {
			windows = append(windows, w.Window)
		}
	}
	return windows
}

func (w WindowName) auditPath() []string {
	if w.Caller != "" {
		return []string{"budgets", w.Caller, w.Provider, "windows", w.Window, "used"}
	}
	return []string{"providers", w.Provider, "accounts", w.Account, "windows", w.Window, "used"}
}

// stateOf returns the present state of a holder, and the path of that state in the audit.
func (s *Server) stateOf(h Holder) (state string, path []string) {
	switch {
	case h.Node != "":
		return s.nodeState(h.Node), []string{"nodes", h.Node, "state"}
	case h.Token != "":
		return s.callerState(h.Caller + "/" + h.Token), []string{"callers", h.Caller, "tokens", h.Token, "state"}
	case h.Caller != "":
		return s.callerState(h.Caller), []string{"callers", h.Caller, "state"}
	case h.Key != "":
		return s.keyState(h), []string{"providers", h.Provider, "accounts", h.Account, "keys", h.Key, "state"}
	}
	return s.findAccount(h.Provider, h.Account).State, []string{"providers", h.Provider, "accounts", h.Account, "state"}
}

func (s *Server) nodeState(id string) string {
	for _, n := range s.options.Backend.Nodes() {
		if n.ID == id {
			return n.State
		}
	}
	return ""
}

func (s *Server) callerState(name string) string {
	if _, disabled := s.options.Backend.DisabledCallers()[name]; disabled {
		return "disabled"
	}
	return "ok"
}

func (s *Server) keyState(h Holder) string {
	for _, key := range s.findAccount(h.Provider, h.Account).Keys {
		if key.Name == h.Key {
			return key.State
		}
	}
	return ""
}

// breakerState tells a breaker that an operator holds from one that has opened by itself.
func breakerState(b status.Breaker) string {
	if b.Forced != nil {
		return withEnd("held "+b.Forced.State, b.Forced.Until)
	}
	return cmp.Or(b.State, "closed")
}

func withEnd(state string, until time.Time) string {
	if until.IsZero() {
		return state
	}
	return state + " until " + until.UTC().Format(time.RFC3339)
}

// purgedPath leaves the query out, because it can have a caller's token or a key.
func purgedPath(p Purge) string {
	path, _, _ := strings.Cut(cmp.Or(p.Exact, p.Prefix, p.Provider), "?")
	return path
}
