package main

import (
	"fmt"
	"regexp"
	"strings"
	"sync"

	"apiproxy.internal/deploy/oneprocess"
	"apiproxy.internal/shared/cli"
	"apiproxy.internal/shared/config"
)

// secretVariable matches a setting that names the variable of a secret, in a document's JSON.
var secretVariable = regexp.MustCompile(`_env":\s*"([^"]+)"`)

// checkEnv returns an error if .env has an unreadable line for a variable that the proxy needs.
// Other unreadable lines may be an application's, and cause a warning when they first appear.
func (p *proxy) checkEnv() error {
	named := sync.OnceValue(p.namedVariables)
	warnings, err := p.env.Check(func(name string) bool { return named()[name] })
	if err != nil {
		return err
	}
	all := strings.Join(warnings, "\n")
	if p.envWarnings.Swap(all) != all {
		for _, warning := range warnings {
			fmt.Fprintln(p.stderr, "warning:", cli.Printable(warning))
		}
	}
	return nil
}

// namedVariables returns the variables that the configuration file or the stored configuration names.
// Commands change only the stored one. Errors are ignored, because the start or the reload reports them.
func (p *proxy) namedVariables() map[string]bool {
	lookup, err := p.env.Preview()
	if err != nil {
		return nil
	}
	names := map[string]bool{}
	data, _ := config.ReadFile(p.configFile)
	file, _, _ := config.ParseOwnFile(data, func(name string) (string, bool) {
		names[name] = true // The parser looks up each ${NAME} of the file.
		return lookup(name)
	})
	for _, doc := range []*config.Document{file, oneprocess.Stored(p.dataDir)} {
		if doc == nil {
			continue
		}
		for _, match := range secretVariable.FindAllStringSubmatch(string(doc.JSON()), -1) {
			names[match[1]] = true
			names[match[1]+"_HOSTS"] = true // With --bind-keys, the secret may be unusable without it.
		}
	}
	return names
}
