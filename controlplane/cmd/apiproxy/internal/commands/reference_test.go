package commands

import (
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var (
	// commandRow captures the words of a command, without its arguments, and its cell of flags.
	commandRow = regexp.MustCompile("(?m)^\\| `(apiproxy(?: [a-z][a-z-]*)+)[^`]*` \\|([^|]*)\\| \\S")
	flagRow    = regexp.MustCompile("(?m)^\\| `(--[a-z-]+)")
	flagName   = regexp.MustCompile(`--[a-z-]+`)
)

// TestReferencePage compares the tables of docs/reference/cli.md with the commands. Each command
// needs its own row with exactly its flags, so a word elsewhere on the page is not enough.
func TestReferencePage(t *testing.T) {
	text, err := os.ReadFile("../../../../../docs/reference/cli.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string][]string{}
	for _, row := range commandRow.FindAllStringSubmatch(pageSection(string(text), "All commands"), -1) {
		rows[row[1]] = append(rows[row[1]], flagName.FindAllString(row[2], -1)...)
	}
	root := (&app{Out: io.Discard, Err: io.Discard}).root()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	commands := map[string][]string{}
	collectCommands(root, commands)
	for _, name := range slices.Sorted(maps.Keys(commands)) {
		flags, found := rows[name]
		slices.Sort(flags)
		if !found || !slices.Equal(flags, commands[name]) {
			t.Errorf("the page needs a row for %q with the flags %v; it has %v", name, commands[name], flags)
		}
	}
	for name := range rows {
		if _, found := commands[name]; !found {
			t.Errorf("the page has %q, which is no command", name)
		}
	}

	var common []string
	for _, row := range flagRow.FindAllStringSubmatch(pageSection(string(text), "Common flags"), -1) {
		common = append(common, row[1])
	}
	slices.Sort(common)
	if want := flagNames(root.PersistentFlags()); !slices.Equal(common, want) {
		t.Errorf("the page has the common flags %v, want %v", common, want)
	}
}

// collectCommands adds the flags of each command below parent that does something itself.
func collectCommands(parent *cobra.Command, commands map[string][]string) {
	for _, cmd := range parent.Commands() {
		if cmd.Name() == "completion" { // One row covers all shells, which have the same flags.
			commands[cmd.CommandPath()] = flagNames(cmd.Commands()[0].LocalFlags())
			continue
		}
		if !onlyGroups[cmd.CommandPath()] {
			commands[cmd.CommandPath()] = flagNames(cmd.LocalFlags())
		}
		collectCommands(cmd, commands)
	}
}

// onlyGroups are the commands that only print the help of their subcommands.
var onlyGroups = map[string]bool{"apiproxy cache": true, "apiproxy config": true, "apiproxy notify": true}

func flagNames(flags *pflag.FlagSet) (names []string) {
	flags.VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
	slices.Sort(names)
	return names
}

func pageSection(page, title string) string {
	_, section, _ := strings.Cut(page, "\n## "+title+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	return section
}
