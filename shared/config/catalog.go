package config

import (
	"embed"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"sync"
)

// catalogFiles has one file for each provider: its presets, then its plans.
//
//go:embed catalog/*.yaml
var catalogFiles embed.FS

// BuiltInPlans is the text of the plans of the catalog, a document by itself, with their sources.
var BuiltInPlans = func() string {
	parts := []string{"# The built-in plans. To change one, write a plan with extends: NAME in your configuration.\n# Compare the numbers with your contract.\nplans:\n"}
	for _, text := range catalogTexts() {
		_, plans, _ := strings.Cut(text, "\nplans:\n")
		parts = append(parts, plans)
	}
	return strings.Join(parts, "\n")
}()

func catalogTexts() []string {
	files, _ := catalogFiles.ReadDir("catalog") // embedded, so it cannot fail
	texts := make([]string, len(files))
	for i, file := range files {
		text, _ := catalogFiles.ReadFile("catalog/" + file.Name())
		texts[i] = string(text)
	}
	return texts
}

// catalogTrees are shared and read-only; each document binds its own values from them.
type catalogTrees struct{ presets, plans map[string]*node }

var catalog = sync.OnceValue(func() catalogTrees { return readCatalog(catalogTexts()...) })

func readCatalog(texts ...string) catalogTrees {
	c := catalogTrees{map[string]*node{}, map[string]*node{}}
	for _, text := range texts {
		tree, p := parseText([]byte(text), submitted)
		if p != nil {
			panic(p) // the tests read it too
		}
		for _, f := range tree.get("presets").fields {
			if base := f.value.get("preset"); base != nil {
				f.value = overlay(c.presets[base.text], f.value.without("preset"))
			}
			c.presets[f.key] = f.value
		}
		for _, f := range fieldsOf(tree.get("plans")) {
			c.plans[f.key] = f.value
		}
	}
	return c
}

// Catalog lists the names that a provider's preset can have, sorted.
func Catalog() []string { return sortedKeys(catalog().presets) }

// presetProvider is the provider that has a preset's name and overrides nothing.
func presetProvider(name string) Provider {
	p := bindPreset(catalog().presets[name])
	p.Prefix = "/" + name + "/"
	return p
}

func bindPreset(preset *node) Provider {
	p := defaultProvider()
	binder{newReport()}.value("", preset, reflect.ValueOf(&p).Elem(), "")
	if p.Protocol == ProtocolJSONRPC && p.JSONRPC == nil {
		p.JSONRPC = defaultJSONRPC()
	}
	return p
}

// defaultProviders reads the default providers as input: validation asks which fields were given.
func (r *report) defaultProviders(doc *Document) {
	providers := &node{kind: kindObject}
	for name := range defaultSettings().RateLimit.PerProvider {
		providers = providers.with(name, catalog().presets[name].onLine(0))
		doc.record(name, latestPreset(name))
	}
	binder{r}.value("providers", providers, reflect.ValueOf(&doc.Providers).Elem(), "")
}

const allowedIPsVariable = "APIPROXY_ALLOWED_IPS"

// DefaultFor is Default with the presets that ZERION_PLAN, COINGECKO_PLAN and ALCHEMY_PLAN choose, and with
// the proxy.allowed_ips of APIPROXY_ALLOWED_IPS.
func DefaultFor(lookup func(name string) (string, bool)) (*Document, []Problem, error) {
	text := `providers:
  zerion: {preset: "${ZERION_PLAN:-zerion}"}
  coingecko: {preset: "${COINGECKO_PLAN:-coingecko}"}
  alchemy: {preset: "${ALCHEMY_PLAN:-alchemy}"}`
	list, _ := lookup(allowedIPsVariable)
	networks := strings.Fields(strings.ReplaceAll(list, ",", " "))
	if len(networks) == 0 {
		return ParseFile([]byte(text), lookup)
	}
	quoted, _ := json.Marshal(networks) // Strings can be encoded.
	doc, warnings, err := ParseFile([]byte(text+"\nproxy: {allowed_ips: "+string(quoted)+"}"), lookup)
	if err != nil {
		err = fmt.Errorf("the built-in configuration, with %s:\n%w", allowedIPsVariable, err)
	}
	return doc, warnings, err
}
