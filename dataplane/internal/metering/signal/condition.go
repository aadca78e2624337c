package signal

import (
	"bytes"
	"slices"
	"strings"

	"apiproxy.internal/dataplane/internal/codec/glob"
	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
	"apiproxy.internal/shared/config"
)

// condition is what a signal wants of a text: that it fits one of the patterns.
type condition struct {
	field    string   // in lower case, of a header field
	path     []string // of a value in JSON
	patterns []glob.Pattern
}

func compileText(m *config.TextMatch) *condition {
	if m == nil {
		return nil
	}
	return &condition{patterns: glob.Any(m.Is.Texts(), m.Has.Texts(), m.Matches.Texts())}
}

func compileAt(m *config.JSONMatch) *condition {
	if m == nil {
		return nil
	}
	c := compileText(&m.TextMatch)
	c.field, c.path = strings.ToLower(m.At), strings.Split(m.At, ".")
	return c
}

// fits compares a text that the provider may have from the caller: nobody may switch an
// account off by sending the words that its provider would use.
func (c *condition) fits(text []byte, asked *Asked) bool {
	for _, p := range c.patterns {
		if p.Matches(text) && !asked.has(p) {
			return true
		}
	}
	return false
}

// fitsField compares a header field. One that the caller sent, too, may be an echo.
func (c *condition) fitsField(a *Answer) bool {
	value, found := http1.Get(a.Fields, c.field)
	if !found || !c.fits(value, nothing) {
		return false
	}
	_, echo := http1.Get(a.Asked.Fields, c.field)
	return !echo
}

// fitsJSON compares a value in JSON. Numbers are codes of the provider, not words of a
// caller.
func (c *condition) fitsJSON(text []byte, asked *Asked) bool {
	v := jsonrpc.At(text, c.path)
	switch {
	case v == nil:
		return false
	case string(v) == "null", string(v) == `""`: // Successes have these where errors have a message, so "*" must not fit.
		return slices.ContainsFunc(c.patterns, func(p glob.Pattern) bool { return p != nil && p.Matches(bytes.Trim(v, `"`)) })
	case v[0] != '"':
		return c.fits(v, nothing)
	}
	v = v[1 : len(v)-1]
	if bytes.IndexByte(v, '\\') >= 0 {
		v = unescape(nil, v)
	}
	return c.fits(v, asked)
}
