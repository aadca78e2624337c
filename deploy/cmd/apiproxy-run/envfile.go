package main

import (
	"fmt"
	"regexp"
	"strings"
	"sync"

	"apiproxy.internal/deploy/internal/oneprocess"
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

// namedVariables returns the variables of the file and of the stored configuration, which also has
// the changes by commands. The start or the reload reports a file that cannot be read.
func (p *proxy) namedVariables() map[string]bool {
	lookup, err := p.env.Preview()
	if err != nil {
		return nil
	}
	names := map[string]bool{}
	data, _ := config.ReadFile(p.configFile)
	file, _, _ := config.ParseOwnFile(data, func(name string) (string, bool) {
		names[name] = true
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
