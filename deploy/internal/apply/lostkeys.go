package apply

import (
	"cmp"
	"slices"
	"strings"

	"apiproxy.internal/shared/config"
)

// lostKeys lists the reasons why a run would leave requests without a working key.
func lostKeys(in input) (reasons []string, err error) {
	published, publishedErr := in.document("published")
	oldNodes, oldErr := in.containers("old-nodes")
	newNodes, newErr := in.containers("new-node")
	if err = cmp.Or(publishedErr, oldErr, newErr); err != nil {
		return nil, err
	}
	reloaded, err := afterReload(published, in)
	if err != nil {
		return nil, err
	}
	old, next := oldNodes[0], newNodes[0]
	for _, name := range nodeSecrets(published) {
		if old.has(name) && !next.has(name) {
			reasons = append(reasons, name+" is in use, but the new nodes would not have it. Check its name in .env. To retire a key, apply the edit of the file first, and delete the key afterwards.")
		}
	}
	before, after, state := allKeysOf(published), allKeysOf(reloaded), in.status("status")
	for _, k := range before {
		works := k.isSetIn(old) && !state.lists(k.name, "key_out", "key_rejected")
		if !works || slices.ContainsFunc(after, k.sentAlike) {
			continue
		}
		if slices.ContainsFunc(after, k.sameSource) {
			reasons = append(reasons, movedKey(k, old, next)...)
			continue
		}
		for _, successor := range after {
			if successor.provider == k.provider && !slices.ContainsFunc(before, successor.sameSource) {
				reasons = append(reasons, renamedKey(successor, old, next, in["direction"])...)
			}
		}
	}
	slices.Sort(reasons)
	return slices.Compact(reasons), nil
}

// allKeysOf adds the keys of WebSockets and usage probes to keysOf. No key of a request can replace one of
// these, so each counts as a provider of its own.
func allKeysOf(doc *config.Document) []key {
	all := keysOf(doc)
	for _, c := range doc.Credentials() {
		if strings.HasSuffix(c.Path, ".websocket.auth") || strings.HasSuffix(c.Path, ".usage.auth") {
			all = append(all, key{name: c.Path, provider: c.Path, variables: variablesOf(c.Auth.Username, c.Auth.Password, c.Auth.Value)})
		}
	}
	return all
}

// movedKey checks a key that the reload sends to another host, or in another header.
func movedKey(k key, old, next container) (reasons []string) {
	for _, name := range k.changedVariables(old, next) {
		reasons = append(reasons, name+" changes together with the header or host that it is sent to, so requests would fail until the end of the run.\n"+
			"Undo both edits, add the new key as "+name+"_PAID, and run make apply. Then name the plan and that variable in the\n"+
			`configuration file, and run it again. See "Move to a paid plan" in docs/install/compose.md.`)
	}
	return reasons
}

// renamedKey checks a key that takes the place of a working one, with other variables.
func renamedKey(k key, old, next container, direction string) (reasons []string) {
	for _, name := range k.variables {
		switch {
		case !next.has(name):
			reasons = append(reasons, "the configuration file names "+name+", but the new nodes would not have it. Check its name in .env.")
		case direction == upgrade && !old.has(name): // The new controller may publish the edit to the old nodes.
			reasons = append(reasons, "the configuration file names "+name+", which the old nodes lack. Upgrade first, and edit the file afterwards.")
		}
	}
	return reasons
}

// nodeSecrets are the variables that a node reads under a configuration.
func nodeSecrets(doc *config.Document) (names []string) {
	for _, c := range doc.Credentials() {
		names = append(names, variablesOf(c.Auth.Username, c.Auth.Password, c.Auth.Value)...)
	}
	for _, caller := range doc.Callers {
		for _, token := range caller.Tokens {
			names = append(names, variablesOf(token.Value)...)
		}
	}
	if proxy := doc.Proxy.EgressProxy; proxy != nil {
		names = append(names, variablesOf(proxy.Username, proxy.Password)...)
	}
	return names
}
