package commands

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"apiproxy.internal/shared/config"
)

const presetEntry = `  %[1]s: # served at http://127.0.0.1:8080/%[1]s/
    # Host, authentication and quota; "apiproxy check FILE" prints the plan.
    # Compare it with your contract.
    preset: %[2]s
%[3]s    # The key is read from the variable %[4]s, which may be in the file .env.
    # Serve older responses to GET requests when the quota would not last otherwise:
    # ` + pacingLine + `
`

const pacingLine = "stretch_ttl: {auto: true, max_age: 30m}"

// smallPresets have so little quota that an application that already caches needs older data to make it last.
var smallPresets = []string{"coingecko-demo", "zerion-demo", "zerion-developer"}

const ownEntry = `  %[1]s: # served at http://127.0.0.1:8080/%[1]s/
    upstream: %[2]q
    # Check how your provider expects its key. The variable may be in the file .env. Other ways:
    #   {type: header, header: X-API-Key, value_env: %[3]s}
    #   {type: query, param: apikey, value_env: %[3]s}
    #   {type: none}
    auth: {type: bearer, value_env: %[3]s}
    # Only responses that state a lifetime are cached. If no GET changes anything, reuse the others too:
    # cache_ttl: 60s
    # Name its plan, as docs/guides/plans.md shows. If it has no daily or monthly quota:
    # plan: ""
`

// developmentChains are no presets, because a configuration that names a new preset could not be rolled back.
var developmentChains = []string{"anvil", "hardhat", "ganache"}

const developmentEntry = `  %[1]s: # served at http://127.0.0.1:8080/%[1]s/
    upstream: %[2]q
    protocol: jsonrpc
    auth: {type: none}
    # The state of a development chain can change without a block.
    cache_mode: "off"
`

// firstProvider is a provider in the file that init writes.
type firstProvider struct {
	name, upstream string
	key            string // The name of its variable; empty if it needs no key.
	entry          string // Its YAML.
	warning        string
	isSmall        bool // see smallPresets
}

// hostAndPort matches no path or password, which might be a key that a message must not repeat.
var hostAndPort = regexp.MustCompile(`^(localhost|[\w-]+(\.[\w-]+)+)$|^[\w.-]+:\d+$`)

// firstProviders reads the words of init: PRESET, PRESET=URL or NAME=URL.
func firstProviders(args []string, upstreamFlag string) (all []firstProvider, err error) {
	if upstreamFlag != "" && (len(args) > 1 || strings.Contains(args[0], "=")) {
		return nil, misuse("--upstream requires a single provider; leave the flag out, and write each argument as PRESET=URL or NAME=URL")
	}
	for _, arg := range args {
		word, upstream, _ := strings.Cut(arg, "=")
		p, err := newFirstProvider(word, cmp.Or(upstream, upstreamFlag))
		if err != nil {
			return nil, err
		}
		if hostAndPort.MatchString(p.upstream) {
			return nil, misuse("the upstream URL needs a scheme; write %s=http://%s or %[1]s=https://%[2]s", word, p.upstream)
		}
		if config.URLHasKey(p.upstream) {
			return nil, misuse("the URL of %s seems to contain a key; end it before that part, and repeat this command. In the file, a key in the path needs "+
				`auth: {type: path, template: "/{key}", value_env: %s}. If the part is no secret, add it to upstream there, with url_has_no_key: true`, p.name, cmp.Or(p.key, "VARIABLE"))
		}
		if slices.ContainsFunc(all, func(other firstProvider) bool { return other.name == p.name }) {
			return nil, misuse("%s is specified twice; choose one preset for each provider", p.name)
		}
		all = append(all, p)
	}
	return all, nil
}

func newFirstProvider(word, upstream string) (firstProvider, error) {
	if upstream == "" || word != strings.ToLower(word) { // With a URL, coingecko_demo is a valid name of the user's own.
		word = cleanPreset(word)
	}
	if name := strings.ToLower(word); slices.Contains(developmentChains, name) {
		upstream = cmp.Or(upstream, "http://127.0.0.1:8545")
		return firstProvider{name: name, upstream: upstream, entry: fmt.Sprintf(developmentEntry, name, upstream)}, nil
	}
	err := checkPreset(word)
	switch {
	case err == nil:
		return fromPreset(word, upstream)
	case vendorOf(word) != word: // A misspelled plan must not become a provider without a quota.
		return firstProvider{}, err
	case upstream == "" || !plainWord.MatchString(word):
		return firstProvider{}, fmt.Errorf("%w\nFor a provider without a preset, use NAME=URL", err)
	}
	key := strings.ToUpper(strings.ReplaceAll(word, "-", "_")) + "_API_KEY"
	if key[0] < 'A' { // A variable cannot begin with a digit, as 1inch does.
		key = "_" + key
	}
	return firstProvider{
		name: word, upstream: upstream, key: key, entry: fmt.Sprintf(ownEntry, word, upstream, key),
		warning: word + " is not a preset: check its auth settings in the file. No quota is enforced until it has a plan; see docs/guides/plans.md",
	}, nil
}

func fromPreset(preset, upstream string) (firstProvider, error) {
	values, err := presetOf(preset)
	if err != nil {
		return firstProvider{}, err
	}
	if upstream == "" && strings.Contains(values.Upstream, "your-endpoint") {
		return firstProvider{}, misuse("%s uses a customer-specific host; add --upstream %s, or use %[1]s=URL", preset, values.Upstream)
	}
	p := firstProvider{name: vendorOf(preset), upstream: cmp.Or(upstream, values.Upstream), key: keyPlace(&values)}
	ownUpstream := ""
	if upstream != "" {
		ownUpstream = fmt.Sprintf("    upstream: %q\n", upstream)
	}
	p.isSmall = slices.Contains(smallPresets, preset)
	p.entry = fmt.Sprintf(presetEntry, p.name, preset, ownUpstream, p.key)
	if values.Plan == "" {
		p.warning = preset + " has no plan, so no quota is enforced; apiproxy providers list --catalog shows the presets with one"
	}
	return p, nil
}
