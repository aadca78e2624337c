package config

import (
	"cmp"
	"strings"
)

// ParseFile is Parse for a file: lookup finds environment variables, whose values stand in
// for ${NAME} and ${NAME:-default}. Keys never come into a document that way.
func ParseFile(data []byte, lookup func(name string) (string, bool)) (doc *Document, warnings []Problem, err error) {
	return fileReport(lookup).parseFitting(data)
}

var (
	variable = lazyRegexp(`\$\{([A-Za-z_][A-Za-z0-9_]*)(:-[^{}]*)?\}`)
	// placeholder is how templates and shells name a variable.
	placeholder = lazyRegexp(`\$\{[A-Za-z_][^}]*\}|^\$[A-Za-z_][A-Za-z0-9_]*$|\$\(|\{\{|<%`)
	// forSecrets are words in the names of variables that hold keys, and places for keys.
	forSecrets     = lazyRegexp(`(?i)key|token|secret|passw|credential`)
	placesOfSecret = lazyRegexp(`_env$|_file$|(^|\.)(auth|keys)[.\[]`)
)

const noVariables = "write the value itself; for a key write the name of its variable, without $ and braces, in *_env"

// variableSyntax asks for quotes, because YAML cannot read a bare ${NAME} inside { } or [ ].
const variableSyntax = `write "${NAME}" with its quotes, or the value itself`

// expand is the node with the values of its variables. asText says that it is for a field
// that takes text; for others the value has the type that it would have in the file.
func (r *report) expand(path string, n *node, asText bool) (*node, *Problem) {
	if strings.HasSuffix(path, ".auth.template") && strings.Contains(n.text, keyMark) {
		r.warn(path, "only {key} is replaced: the $ or the other braces are sent as they are", "remove them, unless the provider expects them")
		return n, nil
	}
	if r.accepted(path, n) {
		return n, nil
	}
	if r.lookup == nil {
		return nil, &Problem{Message: "variables are not expanded in this document", Remedy: noVariables}
	}
	if placesOfSecret().MatchString(path) {
		return nil, &Problem{Message: "variables are not expanded in secret references", Remedy: noVariables}
	}
	if placeholder().MatchString(variable().ReplaceAllString(n.text, "")) {
		return nil, &Problem{Message: "variables are not expanded in this form", Remedy: variableSyntax}
	}
	var wrong *Problem
	text := variable().ReplaceAllStringFunc(n.text, func(match string) string {
		parts := variable().FindStringSubmatch(match)
		name := parts[1]
		value, _ := r.lookup(name)
		switch {
		case forSecrets().MatchString(name):
			wrong = &Problem{Message: "the variable " + name + " looks like a key, which must not be written into a document", Remedy: "write its name, without $ and braces, in *_env"}
		case r.variableBytes+len(value) > submitted.size:
			wrong = submitted.tooLarge("with the values of its variables, ", n.line)
			r.oversized = cmp.Or(r.oversized, wrong)
		case value != "":
			r.variableBytes += len(value)
			return value
		case parts[2] == "":
			wrong = &Problem{Message: "the variable " + name + " is not set", Remedy: "set it, or write ${" + name + ":-default}"}
		}
		return strings.TrimPrefix(parts[2], ":-")
	})
	if wrong != nil {
		return nil, wrong
	}
	expanded := &node{kind: kindString, text: text, line: n.line}
	if !asText {
		expanded.kind, expanded.text = resolve(text)
	}
	return expanded, nil
}
