// Package apply makes the decisions of make apply and make rollout. The host has Docker but no Go,
// so the scripts collect Docker's output and pipe it into "ops apply DECISION", in named sections:
//
//	=== status-before
//	{"problems": []}
//	=== status
//	{"problems": [{"kind": "key_missing", "subjects": ["zerion"]}]}
//
// For this input, the decision refused-keys prints that the new node has no key for zerion.
// The input contains secrets. The output and the errors name variables, but never their values.
package apply

import (
	"errors"
	"fmt"
	"io"
	"strings"
)

const maxInput = 64 << 20

// input has the text of each section by its name. A Docker command that has failed leaves an empty one.
type input map[string]string

var decisions = map[string]func(input) (lines []string, err error){
	"plan":         plan,
	"network":      networkOrder,
	"closing":      closingRefusal,
	"unreadable":   unreadableSettings,
	"lost-keys":    lostKeys,
	"refused-keys": refusedKeys,
	"changed-keys": changedKeys,
	"verdict":      verdict,
	"obstacle":     obstacle,
	"watch":        watch,
	"unfinished":   unfinished,
	"summary":      summary,
}

// Run reads the sections from stdin, and prints the lines of one decision.
func Run(decision string, stdin io.Reader, stdout io.Writer) error {
	decide := decisions[decision]
	if decide == nil {
		return fmt.Errorf("unknown decision %q; use scripts and images of the same release", decision)
	}
	text, err := io.ReadAll(io.LimitReader(stdin, maxInput+1))
	if err != nil {
		return err
	}
	if len(text) > maxInput {
		return errors.New("the input is larger than 64 MiB")
	}
	in := input{}
	for section := range strings.SplitSeq("\n"+string(text), "\n=== ") {
		name, body, _ := strings.Cut(section, "\n")
		in[name] = strings.Trim(body, "\n")
	}
	lines, err := decide(in)
	for _, line := range lines {
		fmt.Fprintln(stdout, line)
	}
	return err
}
