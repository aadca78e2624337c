package config

import (
	"fmt"
	"strings"
)

// maxPurgeTarget bounds the prefix or target of a purge, in bytes.
const maxPurgeTarget = 2048

// CheckPurge returns whatever keeps a purge of the cache from meaning something. One that is mistyped
// must not look as if it had purged.
func (d *Document) CheckPurge(name, prefix, exact string) (all []Problem) {
	bad := func(path, message, remedy string) {
		all = append(all, Problem{Path: path, Message: message, Remedy: remedy})
	}
	if name == "" && prefix == "" && exact == "" {
		bad("body", "does not say what to purge", `name a provider, a prefix or an exact target; {"prefix":"/"} is everything`)
	}
	provider, named := d.Providers[name]
	if name != "" && !named {
		bad("provider", "is not the name of a provider", "/api/v1/config lists them")
		return all
	}
	if prefix != "" && exact != "" {
		bad("exact", "cannot be combined with prefix", "keep one of them")
	}
	for _, t := range []struct{ path, target string }{{"prefix", prefix}, {"exact", exact}} {
		switch {
		case t.target == "":
		case len(t.target) > maxPurgeTarget:
			bad(t.path, fmt.Sprintf("is longer than %d bytes", maxPurgeTarget), "give a prefix that is shorter")
		case strings.ContainsFunc(t.target, notInTarget):
			bad(t.path, "contains a space, a control character or a fragment", "write path and query as clients send them, with escapes")
		case named && !leadsTo(provider, t.target, t.path == "prefix"):
			bad(t.path, "does not route to that provider", "begin the path with "+provider.Prefix)
		case !named && !leadsAnywhere(d, t.target, t.path == "prefix"):
			bad(t.path, "matches no provider", "begin the path with the prefix of a provider, such as /zerion/")
		}
	}
	return all
}

// notInTarget knows what no target of a request can hold.
func notInTarget(r rune) bool { return r <= ' ' || r == 0x7f || r == '#' }

func leadsAnywhere(doc *Document, target string, more bool) bool {
	for _, p := range doc.Providers {
		if leadsTo(p, target, more) {
			return true
		}
	}
	return false
}

// leadsTo reports whether a target is a provider's or, if it stands for all that
// begin with it, whether some of these are.
func leadsTo(p Provider, target string, more bool) bool {
	rest, below := strings.CutPrefix(target, strings.TrimSuffix(p.Prefix, "/"))
	return (below && (rest == "" || rest[0] == '/' || rest[0] == '?')) || (more && strings.HasPrefix(p.Prefix, target))
}
