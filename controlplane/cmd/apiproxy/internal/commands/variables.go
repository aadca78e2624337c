package commands

import (
	"path/filepath"
	"sync"

	"apiproxy.internal/shared/cli"
)

// variablesOf looks up the variables of a configuration file as apiproxy run does. A .env that
// cannot be read is only a warning, because it may belong to Compose or another program.
func (a *app) variablesOf(file string) func(string) (string, bool) {
	fromFile := sync.OnceValue(func() map[string]string {
		env := cli.FindEnvFile(filepath.Dir(file))
		variables, err := env.Read()
		if err != nil {
			a.warn("ignoring .env: %v", err)
		}
		warnings, _ := env.Check(nil) // Its error is that of Read.
		for _, warning := range warnings {
			a.warn("%s", warning)
		}
		return variables
	})
	return func(name string) (string, bool) {
		value, _ := a.Lookup(name)
		if value == "" {
			value = fromFile()[name]
		}
		return value, value != ""
	}
}
