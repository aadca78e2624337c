package cluster

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

// A fact is "OWNER ITEM". Owners that begin with p are providers, the others callers. An item is
// the setting "wait" or a secret. Each owner has one secret "id…" for life.
type facts map[string]bool

func (f facts) sorted() []string { return slices.Sorted(maps.Keys(f)) }

func (f facts) items(owner string) (items []string) {
	for _, fact := range f.sorted() {
		if item, ok := strings.CutPrefix(fact, owner+" "); ok {
			items = append(items, item)
		}
	}
	return items
}

func (f facts) ownerOf(item string) string {
	for fact := range f {
		if owner, ok := strings.CutSuffix(fact, " "+item); ok {
			return owner
		}
	}
	return ""
}

func (f facts) without(prefix string) facts {
	rest := maps.Clone(f)
	maps.DeleteFunc(rest, func(fact string, _ bool) bool { return strings.HasPrefix(fact, prefix) })
	return rest
}

// afterEdit is the model. It returns nil if the edit must be refused.
func (f facts) afterEdit(before, after, removed facts) facts {
	want := maps.Clone(f)
	maps.DeleteFunc(want, func(fact string, _ bool) bool { return before[fact] && !after[fact] })
	for fact := range after {
		if _, item, _ := strings.Cut(fact, " "); !before[fact] && !removed[item] {
			want[fact] = true
		}
	}
	for fact := range before {
		owner, id, _ := strings.Cut(fact, " ")
		if after[fact] || !strings.HasPrefix(id, "id") {
			continue
		}
		heir := after.ownerOf(id)
		if heir != "" && slices.ContainsFunc(want.items(owner), func(item string) bool { return !after[heir+" "+item] }) {
			return nil
		}
		want = want.without(owner + " ")
	}
	return want
}

func (f facts) yaml() string {
	var providers, callers string
	for rest := f; len(rest) > 0; {
		owner, _, _ := strings.Cut(rest.sorted()[0], " ")
		rest = rest.without(owner + " ")
		var fields, secrets string
		for _, item := range f.items(owner) {
			if item == "wait" {
				fields = "max_wait: 7s, "
				continue
			}
			secrets += fmt.Sprintf("{name: %s, value_env: %s}, ", item, strings.ToUpper(item))
		}
		switch {
		case owner[0] != 'p':
			callers += owner + ": {" + fields + "tokens: [" + secrets + "]}, "
		case secrets == "":
			providers += owner + ": {" + fields + "}, "
		default:
			providers += owner + ": {" + fields + "upstream: 'http://127.0.0.1:1', plan: m, auth: {type: bearer}, accounts: {a: {keys: [" + secrets + "]}}}, "
		}
	}
	return "plans: {m: {windows: {month: {limit: 900, per: month}}}}\nproviders: {" + providers + "}\ncallers: {" + callers + "}\n"
}

// gitTeam changes a cluster through its file and through commands.
type gitTeam struct {
	*watchers
	random              *rand.Rand
	live, file, removed facts
	commits             []facts
}

func (g *gitTeam) inForce() facts {
	doc, _, err := config.Parse([]byte(g.API("GET", "/api/v1/config", "").Body))
	rig.Must(g.t, err)
	found := facts{}
	for name, c := range doc.Callers {
		found[name+" wait"] = c.MaxWait != nil
		for _, token := range c.Tokens {
			found[name+" "+token.Name] = true
		}
	}
	for name, p := range doc.Providers {
		found[name+" wait"] = p.MaxWait == config.Duration(7*time.Second)
		for _, key := range p.Accounts["a"].Keys {
			found[name+" "+key.Name] = true
		}
	}
	maps.DeleteFunc(found, func(_ string, holds bool) bool { return !holds })
	return found
}

func (g *gitTeam) deliver(text string, refused bool) {
	for _, o := range g.options {
		rig.Must(g.t, os.WriteFile(o.SourceFiles[0], []byte(text), 0o600))
	}
	<-time.After(noticed)
	var doc status.Document
	clustertest.Decode(g.t, g.API("GET", "/status", "").Body, &doc)
	if (doc.Config.FileProblem != "") != refused {
		g.t.Fatalf("problem %q, want a refusal: %t\nbefore %q\nin force %q\n%s", doc.Config.FileProblem, refused, g.file.sorted(), g.live.sorted(), text)
	}
}

// commit takes a refused file back, since a later command could make it acceptable.
func (g *gitTeam) commit(file facts) {
	want := g.live.afterEdit(g.file, file, g.removed)
	g.deliver(file.yaml(), want == nil)
	if want == nil {
		g.deliver(g.file.yaml(), false)
		return
	}
	g.live, g.file = want, file
	g.commits = append(g.commits, file)
}

func (g *gitTeam) command() {
	g.API("PUT", "/api/v1/config", g.live.yaml(), "Content-Type", "application/yaml", "If-Match", "*")
}

// pick returns a fact that has the text, in its two parts. They are empty if there is none.
func (g *gitTeam) pick(from facts, text string) (owner, item string) {
	all := slices.DeleteFunc(from.sorted(), func(fact string) bool { return !strings.Contains(fact, text) })
	if len(all) > 0 {
		owner, item, _ = strings.Cut(all[g.random.IntN(len(all))], " ")
	}
	return owner, item
}

// edit makes one commit. n is a number that no name has yet.
func (g *gitTeam) edit(n string) {
	owner, _ := g.pick(g.file, " id")
	file := maps.Clone(g.file)
	switch kind := g.random.IntN(9); {
	case kind == 0 || owner == "":
		owner = []string{"c", "p"}[g.random.IntN(2)] + n
		maps.Copy(file, facts{owner + " id" + n: true, owner + " s" + n: true})
	case kind == 1:
		file = file.without(owner + " ")
	case kind == 2: // The owner may be one that a command has added.
		owner, _ = g.pick(g.live, " id")
		file[owner+" wait"] = true
	case kind <= 4:
		file = file.without(owner + " ")
		for _, item := range g.file.items(owner) {
			file[owner[:1]+n+" "+item] = true
		}
	case kind <= 6: // The file catches up with the removals.
		maps.DeleteFunc(file, func(fact string, _ bool) bool { return !g.live[fact] })
	default:
		file = g.commits[max(0, len(g.commits)-2-g.random.IntN(3))]
	}
	g.commit(file)
}

func (g *gitTeam) step(n string) {
	owner, _ := g.pick(g.live, " id")
	holder, secret := g.pick(g.live, " s")
	_, callerInFile := g.pick(g.file.without("p"), " id")
	switch kind := g.random.IntN(14); {
	case kind == 0:
		g.live[owner+" "+[]string{"wait", "s" + n}[g.random.IntN(2)]] = true
		g.command()
	case kind <= 2 && secret != "":
		delete(g.live, holder+" "+secret)
		g.removed[secret] = true
		g.command()
	case kind == 3 && callerInFile != "":
		cut, _, _ := strings.Cut(g.file.yaml(), []string{"providers:", "callers:"}[g.random.IntN(2)])
		g.deliver(cut, true)
		g.deliver(g.file.yaml(), false)
	case kind == 4: // One of the two leads, and the other then takes over.
		i := g.random.IntN(2)
		g.stop(i)
		g.start(i)
		<-time.After(noticed)
	default:
		g.edit(n)
	}
}

func TestEditsAndCommandsFollowTheModel(t *testing.T) {
	e2e.Slow(t)
	for seed := range uint64(3) {
		e2e.RunVirtual(t, fmt.Sprint("seed=", seed), func(t *testing.T) {
			g := &gitTeam{watchers: startWatchers(t, 2, true), random: rand.New(rand.NewPCG(seed, 1)), live: facts{}, removed: facts{}}
			g.commit(facts{"c ida": true, "c sa": true, "c sb": true, "p idb": true, "p sc": true, "p sd": true})
			maps.Copy(g.live, facts{"cadded idc": true, "padded idd": true})
			g.command()
			for n := range 60 {
				g.step(fmt.Sprint(n))
				if got := g.inForce(); !maps.Equal(got, g.live) {
					t.Fatalf("step %d:\n got %q\nwant %q\nfile %q", n, got.sorted(), g.live.sorted(), g.file.sorted())
				}
			}
		})
	}
}
