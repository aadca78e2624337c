// Package envfile reads a .env file into the environment. No error quotes the file, because any
// part of a line may be a secret.
package envfile

import (
	"errors"
	"regexp"
	"strings"

	"apiproxy.internal/shared/files/plain"
)

var (
	// Blanks include the no-break space, which comes with text that is copied from a web page.
	assignment = regexp.MustCompile(`^(?:export[\pZ\t]+)?([A-Za-z_][\w.-]*)[\pZ\t]*=(.*)$`)
	comment    = regexp.MustCompile(`[\pZ\t]#.*`)
	// substitution matches what a shell would replace. A $ within a word may be part of a key.
	substitution = regexp.MustCompile(`\$[{(]|^\$[A-Za-z_]\w*$`)
	lineEnds     = strings.NewReplacer("\r\n", "\n", "\r", "\n")
	// intendedName matches every line. It finds the variable in the syntax of YAML or another shell.
	intendedName = regexp.MustCompile(`^\W*(?i:(?:export|set|setx|setenv|env|readonly|declare -x)\W+)?(\w*)`)

	errNoAssignment = errors.New("write NAME=value, or begin a comment with #")
	errSubstitution = errors.New("variables and commands are not expanded; write the value itself, in single quotes if it has a $")
)

// unreadable is a line that parse has left out.
type unreadable struct {
	number int
	name   string // The line seems to set this variable. It may be a secret, so no message shows it.
	reason error
}

// parse returns the variables of a file, and the lines that it cannot read. Of two lines for one
// name, the later one counts.
func parse(text string) (variables map[string]string, skipped []unreadable, err error) {
	if strings.Contains(text, "\x00") {
		return nil, nil, errors.New("it is not text; save it as UTF-8")
	}
	variables = map[string]string{}
	lines := strings.Split(lineEnds.Replace(text), "\n")
	for i := 0; i < len(lines); i++ {
		line := plain.Trim(lines[i])
		if line == "" || line[0] == '#' {
			continue
		}
		match := assignment.FindStringSubmatch(line)
		if match == nil {
			skipped = append(skipped, unreadable{i + 1, intendedName.FindStringSubmatch(line)[1], errNoAssignment})
			continue
		}
		value, continued, err := readValue(match[2], lines[i+1:])
		variables[match[1]] = value
		if err != nil {
			delete(variables, match[1])
			skipped = append(skipped, unreadable{i + 1, match[1], err})
		}
		// After a stray quote the value has no known end, and must not swallow the next variables.
		if err == nil || errors.Is(err, errSubstitution) {
			i += continued
		}
	}
	return variables, skipped, nil
}

// readValue reads what follows the equals sign. continued counts the following lines that it took.
func readValue(text string, following []string) (value string, continued int, err error) {
	trimmed := plain.Trim(text)
	if strings.HasPrefix(trimmed, `"`) || strings.HasPrefix(trimmed, "'") {
		return readQuoted(trimmed, following)
	}
	value = plain.Trim(comment.ReplaceAllString(text, ""))
	switch {
	case plain.Quoted(value):
		return "", 0, errors.New(`the value has typographic quotes or backticks around it; remove them, or write "`)
	case substitution.MatchString(value):
		return "", 0, errSubstitution
	}
	return value, 0, nil
}

// readQuoted reads up to the closing quote. In double quotes, \" and \\ stand for one character.
func readQuoted(line string, following []string) (value string, continued int, err error) {
	quote, line := line[0], line[1:]
	var text strings.Builder
	for {
		for i := 0; i < len(line); i++ {
			if line[i] == quote {
				return text.String(), continued, checkQuoted(quote, text.String(), line[i+1:])
			}
			if quote == '"' && (strings.HasPrefix(line[i:], `\"`) || strings.HasPrefix(line[i:], `\\`)) {
				i++
			}
			text.WriteByte(line[i])
		}
		if continued == len(following) {
			return "", 0, errors.New("the closing quote is missing")
		}
		text.WriteByte('\n')
		line = following[continued]
		continued++
	}
}

func checkQuoted(quote byte, value, rest string) error {
	rest = plain.Trim(rest)
	switch {
	case rest != "" && rest[0] != '#':
		return errors.New("text follows the closing quote; put the whole value in one pair of quotes")
	case quote == '"' && substitution.MatchString(value):
		return errSubstitution
	}
	return nil
}
