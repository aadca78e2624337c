package main

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"apiproxy.internal/shared/config"
)

// placeholder stands for the key in the manual and in the output of apiproxy init.
const placeholder = "YOUR_KEY"

// plainName matches the names that a message may show. Somebody may have written the key itself in
// place of its variable, and keys do not look like this.
var plainName = regexp.MustCompile(`^[A-Z]+(_[A-Z]+)+$`)

// checkKeys returns an error if no provider of the documents could serve a request. If only some
// keys are missing, the proxy starts, and the node warns of them. A document may be nil.
func checkKeys(envPath string, docs ...*config.Document) error {
	var problems []string
	for _, doc := range docs {
		if doc == nil {
			continue
		}
		for _, c := range doc.Credentials() {
			problem := keyProblem(c, envPath)
			if problem == "" {
				return nil
			}
			problems = append(problems, problem)
		}
	}
	if len(problems) == 0 {
		return nil
	}
	slices.Sort(problems)
	return fmt.Errorf("no provider has a key:\n  %s\nIf a provider needs no key, write auth: {type: none} in its settings", strings.Join(slices.Compact(problems), "\n  "))
}

// keyProblem is empty if the credential has its key, or needs none.
func keyProblem(c config.Credential, envPath string) string {
	ref := cmp.Or(c.Auth.Value, c.Auth.Username)
	if ref == nil {
		return ""
	}
	place := c.Path
	if plainName.MatchString(ref.Env) {
		place = ref.Env
		if os.Getenv(ref.Env) == "" {
			return fmt.Sprintf("%[1]s is not set; add %[1]s=%[2]s to %[3]s, using your API key", ref.Env, placeholder, envPath)
		}
	}
	key, err := ref.Resolve(os.LookupEnv)
	switch {
	case err != nil:
		return fmt.Sprintf("%s: %v", place, err)
	case key == placeholder:
		return fmt.Sprintf("%s is still %s; replace the placeholder with the key from your provider", place, placeholder)
	}
	return ""
}
