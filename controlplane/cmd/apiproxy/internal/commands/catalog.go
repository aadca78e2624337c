package commands

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"apiproxy.internal/shared/config"
)

// vendorOf is the vendor that a name begins with, as coingecko-demo does; else the name.
func vendorOf(name string) string {
	for vendor := range probes {
		if strings.HasPrefix(name+"-", vendor+"-") {
			return vendor
		}
	}
	return name
}

// checkPreset does not repeat an unknown word: it may be a misplaced key.
func checkPreset(name string) error {
	all := config.Catalog()
	if slices.Contains(all, name) {
		return nil
	}
	if same := slices.DeleteFunc(slices.Clone(all), func(s string) bool { return vendorOf(s) != vendorOf(name) }); len(same) > 0 {
		return misuse("unknown preset; did you mean %s?", strings.Join(same, " or "))
	}
	return misuse("unknown preset%s", cmp.Or(didYouMean(name, all), "; see apiproxy providers list --catalog"))
}

// cleanPreset returns the catalog's spelling of a preset, such as CoinGecko_Demo, and any other word as it is.
func cleanPreset(word string) string {
	doc, _, err := parsePreset(word)
	if err != nil {
		return word
	}
	return doc.PresetOf("p")
}

// presetOf is the provider that a name of the catalog stands for.
func presetOf(name string) (config.Provider, error) {
	p, _, err := presetWithPlan(name)
	return p, err
}

// presetWithPlan also returns the preset's plan; nil if it has none.
func presetWithPlan(name string) (config.Provider, *config.Plan, error) {
	doc, _, err := parsePreset(name)
	if err != nil {
		return config.Provider{}, nil, err
	}
	p := doc.Providers["p"]
	return p, doc.Plans[p.Plan], nil
}

// parsePreset parses a document whose only provider, p, has the preset.
func parsePreset(name string) (*config.Document, []config.Problem, error) {
	return config.Parse(fmt.Appendf(nil, "providers: {p: {preset: %q}}", name))
}

// isEndedPlan reports whether a warning about an unchanged preset says that its plan has ended.
func isEndedPlan(warning config.Problem) bool { return strings.HasSuffix(warning.Path, ".plan") }

// keyPlace is the variable or file that holds a provider's key; empty if there is none.
func keyPlace(p *config.Provider) string {
	if ref := cmp.Or(p.Auth.Value, p.Auth.Username); ref != nil {
		return cmp.Or(ref.Env, ref.File)
	}
	return ""
}

func (a *app) showCatalog() error {
	type entry struct {
		Preset   string `json:"preset"`
		Upstream string `json:"upstream"`
		Plan     string `json:"plan"`
		Key      string `json:"key_env"`
		Ended    bool   `json:"plan_ended,omitempty"`
	}
	var entries []entry
	for _, name := range config.Catalog() {
		doc, warnings, err := parsePreset(name)
		if err != nil {
			return err
		}
		p := doc.Providers["p"]
		entries = append(entries, entry{name, p.Upstream, p.Plan, keyPlace(&p), slices.ContainsFunc(warnings, isEndedPlan)})
	}
	return a.show(encode(map[string]any{"presets": entries}), func(t *table) {
		t.row("PRESET", "UPSTREAM", "PLAN", "KEY")
		for _, e := range entries {
			if e.Ended {
				e.Plan += " (ended)"
			}
			t.row(e.Preset, e.Upstream, cmp.Or(e.Plan, "-"), e.Key)
		}
	})
}

// isPresetUpstream reports whether the catalog has an upstream, which is then no choice of the operator.
func isPresetUpstream(upstream string) bool {
	return slices.ContainsFunc(config.Catalog(), func(name string) bool {
		p, _ := presetOf(name) // a test reads them all
		return p.Upstream == upstream
	})
}
